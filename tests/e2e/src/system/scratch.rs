//! A directory for one unit test, removed when the test ends.

use std::ops::Deref;
use std::path::{Path, PathBuf};

/// A temporary directory that is removed on drop.
pub(crate) struct Scratch(PathBuf);

impl Scratch {
    /// Creates an empty directory. `name` must be unique among the tests.
    pub(crate) fn new(name: &str) -> Self {
        let directory = std::env::temp_dir().join(format!("lbstack-e2e-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();
        Scratch(directory)
    }
}

impl Deref for Scratch {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // A failure only leaves files in the temporary directory.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}
