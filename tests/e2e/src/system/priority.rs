//! The CPU weight of a lab's programs outside its pods, such as the control plane, the kubelets and the clients.
//!
//! Each lab has a cgroup for them. Without it, a lab with many busy threads would take the processors from the others.

use std::path::Path;
use std::{fs, io};

use super::sandbox::PREFIX;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Priority {
    /// No timer of lbstack runs yet, so the lab can wait.
    Starting,
    Running,
    /// The test asserts a time. Beside three running labs on two processors, this lab gets a whole one.
    Timed,
}

impl Priority {
    /// The weight in cgroup v2, whose default is 100.
    fn weight(self) -> u32 {
        match self {
            Self::Starting => 30,
            Self::Running => 100,
            Self::Timed => 300,
        }
    }
}

pub(super) fn cgroup(lab: &str) -> String {
    format!("{PREFIX}{lab}-programs")
}

/// Sets the priority of this process, and of all that it has started since the first call.
pub(crate) fn set(lab: &str, priority: Priority) {
    if let Err(error) = enter_cgroup(lab, priority.weight()) {
        eprintln!("lab: running without a CPU weight: {error}");
    }
}

fn enter_cgroup(lab: &str, weight: u32) -> io::Result<()> {
    let root = Path::new("/sys/fs/cgroup");
    let (hierarchy, setting, value) = if root.join("cgroup.controllers").exists() {
        (root.to_owned(), "cpu.weight", weight)
    } else {
        (root.join("cpu").canonicalize()?, "cpu.shares", weight * 1_024 / 100)
    };

    let directory = hierarchy.join(cgroup(lab));
    fs::create_dir_all(&directory)?;
    fs::write(directory.join(setting), value.to_string())?;
    fs::write(directory.join("cgroup.procs"), "0")
}
