//! Generates files from the CRD schemas.
//!
//! | argument | output |
//! |---|---|
//! | a directory (default `crds/yaml`) | one YAML file per CRD in that directory |
//! | `--stack-json` | the stack's CRD as JSON, for the chart's values schema |
//! | `--metallb-policy` | the admission policy for MetalLB's objects |
//! | `--markdown` | the field reference, `docs/reference/crds.md` |

mod metallb_policy;
mod reference;

use crds::schema::{all, file_name, to_yaml};
use std::io::{self, Write};
use std::path::Path;

fn main() -> io::Result<()> {
    match std::env::args().nth(1).as_deref().unwrap_or("crds/yaml") {
        "--stack-json" => Ok(serde_json::to_writer(io::stdout(), &all()[0])?),
        "--metallb-policy" => io::stdout().write_all(metallb_policy::to_yaml().map_err(io::Error::other)?.as_bytes()),
        "--markdown" => io::stdout().write_all(reference::page(&all()).as_bytes()),
        directory => write_yaml(Path::new(directory)),
    }
}

fn write_yaml(directory: &Path) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    for crd in all() {
        let yaml = to_yaml(&crd).map_err(io::Error::other)?;
        std::fs::write(directory.join(file_name(&crd)), yaml)?;
    }
    Ok(())
}
