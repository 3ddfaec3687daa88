//! The state that most tests start from: lbstack is installed, and the usual stack is Ready.

use anyhow::Result;
use serde_json::Value;

use super::{DEFAULT_TIMEOUT, Platform, STACK, spec};
use crate::lab::Lab;
use crate::system::site::write;
use crate::system::tools::repository;

/// The install has its own field manager, so that a test's partial apply removes none of its fields.
const APPLY: [&str; 4] = ["apply", "--server-side", "--field-manager=installer", "--validate=false"];

/// Installs the usual stack unless the lab has a stack, and waits until the lab has settled.
///
/// # Errors
/// It does not become Ready.
pub fn installed(lab: &Lab) -> Result<Platform<'_>> {
    let platform = Platform::without_flux(lab)?;
    if platform.stack().is_ok() {
        return lab.settle().map(|()| platform);
    }
    if lab.has_node_rules() {
        return installed_with(lab, &["node-rules"], &format!("{STACK}  nodeRules: true\n"));
    }
    installed_with(lab, &[], STACK)
}

/// Like [`installed`], with the protections of the profile turned off. A node that returns then takes its addresses back.
///
/// # Errors
/// The stack does not become Ready.
pub fn installed_unprotected(lab: &Lab) -> Result<Platform<'_>> {
    let platform = installed(lab)?;
    let mut fields = spec::unprotected();
    fields["profile"] = Value::Null;
    platform.patch_spec_and_wait(&fields)?;
    Ok(platform)
}

/// Applies `kustomize/base` with these components, and then the `manifests`, which must have a stack. Waits until the
/// lab has settled.
///
/// # Errors
/// The stack does not become Ready.
pub fn installed_with<'lab>(lab: &'lab Lab, components: &[&str], manifests: &str) -> Result<Platform<'lab>> {
    lab.timing_install(|| {
        let platform = Platform::without_flux(lab)?;
        let components = components.iter().map(|name| format!("components/{name}"));
        for directory in std::iter::once("base".to_owned()).chain(components) {
            let directory = repository().join("kustomize").join(directory);
            lab.kubectl(&[&APPLY[..], &["-k", &directory.display().to_string()]].concat())?;
        }
        lab.wait_crds()?;

        let file = lab.site().directory.join("installed.yaml");
        write(&file, manifests)?;
        lab.kubectl(&[&APPLY[..], &["-f", &file.display().to_string()]].concat())?;
        // Sessions with BFD, on nodes that also run the control plane, can take longer than one timeout.
        platform.wait_settled(2 * DEFAULT_TIMEOUT)?;
        lab.settle().map(|()| platform)
    })
}

/// Like [`installed`], for a test about commits. Flux takes longer and needs more CPU time.
///
/// # Errors
/// The stack does not become Ready.
pub fn installed_by_flux(lab: &Lab) -> Result<Platform<'_>> {
    lab.timing_install(|| {
        let platform = Platform::new(lab)?;
        platform.install(STACK)?;
        lab.settle().map(|()| platform)
    })
}
