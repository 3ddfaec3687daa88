//! Removes the lab's cgroups and its directory in `/tmp`, which outlive the namespaces.
//!
//! Only names with a lab's ID are removed, and only if that lab's lock is free or its guard requests it. The lab's
//! processes have already died with its PID namespace.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::PREFIX;
use crate::system::priority;

/// A cgroup stays busy for a moment after its last process has exited.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Cleans up after labs whose guard was killed too. Their lock is free.
pub(super) fn sweep() {
    for directory in children(Path::new("/tmp")) {
        let Some(id) = directory.file_name().and_then(|name| name.to_str()).and_then(|name| name.strip_prefix(PREFIX))
        else {
            continue;
        };
        let Ok(lock) = File::open(directory.join("lock")) else { continue };
        if lock.try_lock().is_ok() {
            eprintln!("lab: removing the leftovers of lab {id}");
            remove(id, &directory);
        }
    }
}

/// Removes the cgroups and the directory of the lab `id`, and logs any failure.
pub(super) fn remove(id: &str, directory: &Path) {
    let deadline = Instant::now() + REMOVAL_TIMEOUT;
    for cgroup in [cgroups(&format!("{PREFIX}{id}")), cgroups(&priority::cgroup(id))].concat() {
        while !remove_cgroup(&cgroup) {
            if Instant::now() > deadline {
                eprintln!("lab: cannot remove {}: processes are still in it", cgroup.display());
                break;
            }
            sleep(Duration::from_millis(20));
        }
    }
    if let Err(error) = std::fs::remove_dir_all(directory) {
        eprintln!("lab: cannot remove {}: {error}", directory.display());
    }
}

/// Finds `name` at the top of each cgroup hierarchy. cgroup v2 has one hierarchy, and v1 has one per controller.
pub(crate) fn cgroups(name: &str) -> Vec<PathBuf> {
    let root = Path::new("/sys/fs/cgroup");
    let nested = children(root).into_iter().map(|controller| controller.join(name));
    std::iter::once(root.join(name)).chain(nested).filter(|path| path.is_dir() && !path.is_symlink()).collect()
}

/// Removes a cgroup and its descendants. Returns false while one of them is still busy.
pub(crate) fn remove_cgroup(cgroup: &Path) -> bool {
    let below = children(cgroup).iter().filter(|path| path.is_dir()).all(|path| remove_cgroup(path));
    below && (std::fs::remove_dir(cgroup).is_ok() || !cgroup.exists())
}

fn children(directory: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

#[cfg(test)]
mod tests;
