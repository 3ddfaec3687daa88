//! Kubeconfig files that point at the lab's API server.

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::{Value, json};

use crate::cluster::pki::Pair;
use crate::system::site;

/// Writes a kubeconfig with one user to `path`; certificates are referred to by file.
///
/// # Errors
/// The file cannot be written.
pub fn write(path: &Path, server: &str, authority: PathBuf, user: &Pair) -> Result<()> {
    let user = json!({"client-certificate": user.certificate, "client-key": user.key});
    write_user(path, server, authority, &user)
}

/// Like [`write()`], with a bearer token such as that of a service account.
///
/// # Errors
/// The file cannot be written.
pub fn write_token(path: &Path, server: &str, authority: PathBuf, token: &str) -> Result<()> {
    write_user(path, server, authority, &json!({"token": token}))
}

fn write_user(path: &Path, server: &str, authority: PathBuf, user: &Value) -> Result<()> {
    let content = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "lab", "cluster": {"server": server, "certificate-authority": authority}}],
        "users": [{"name": "lab", "user": user}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
        "current-context": "lab",
    });
    site::write(path, format!("{content:#}\n"))
}
