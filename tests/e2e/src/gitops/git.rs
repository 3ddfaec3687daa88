//! A git server with one repository, and a working clone from which tests commit and push.
//!
//! Flux does not accept `file://` URLs, so the server speaks the smart HTTP protocol through `git http-backend`. The
//! repository is private. Every commit is pushed over HTTP before its method returns.

mod backend;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use axum::Router;
use tokio::net::TcpListener;

use crate::system::background::Background;

/// The branch that the lab delivers.
pub const BRANCH: &str = "main";
/// The only user who may read and write the repository.
pub const USER: &str = "platform";
/// The password of [`USER`].
pub const PASSWORD: &str = "git-password";

/// The clone's configuration. It makes `git commit` and `git push` work in the lab's shell, regardless of the user's
/// own configuration and proxy.
const CLONE_CONFIGURATION: [(&str, &str); 5] = [
    ("user.name", "Platform Team"),
    ("user.email", "platform@example.org"),
    ("http.proxy", ""),
    ("branch.main.remote", "origin"),
    ("branch.main.merge", "refs/heads/main"),
];

/// A running server with the repository `fleet.git`, and a work clone.
pub struct GitServer {
    address: SocketAddr,
    clone: PathBuf,
    // Keeps the server running.
    _background: Background,
}

impl GitServer {
    /// Creates an empty repository under `directory`, serves it on `address` in the calling thread's network namespace,
    /// and clones it. The first commit creates the branch.
    ///
    /// # Errors
    /// git is missing, the directory is not writable, or the address cannot be bound.
    pub fn start(directory: &Path, address: SocketAddr) -> Result<Self> {
        let clone = directory.join("clone");
        std::fs::create_dir_all(&clone).with_context(|| format!("making {}", clone.display()))?;
        let bare = path_text(directory)?.to_owned() + "/fleet.git";
        git(directory, &["init", "--quiet", "--bare", "--initial-branch", BRANCH, &bare])?;
        git(directory, &["--git-dir", &bare, "config", "http.receivepack", "true"])?;
        let background = Background::start("git-server")?;
        let listener = background.block_on(TcpListener::bind(address));
        let listener = listener.with_context(|| format!("serving git on {address}"))?;
        let address = listener.local_addr()?;
        let router = Router::new().fallback(backend::serve).with_state(backend::Root::new(directory)?);
        background.spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::error!(%error, "the git server has stopped");
            }
        });
        let server = GitServer { address, clone, _background: background };
        git(&server.clone, &["init", "--quiet", "--initial-branch", BRANCH])?;
        git(&server.clone, &["remote", "add", "origin", &server.url_with_login()])?;
        for (key, value) in CLONE_CONFIGURATION {
            git(&server.clone, &["config", key, value])?;
        }
        Ok(server)
    }

    /// The URL for a `GitRepository`.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}/fleet.git", self.address)
    }

    fn url_with_login(&self) -> String {
        format!("http://{USER}:{PASSWORD}@{}/fleet.git", self.address)
    }

    /// The directory of the working clone.
    #[must_use]
    pub fn clone_directory(&self) -> &Path {
        &self.clone
    }

    /// Commits files (path and content; `None` deletes the file or the directory) and pushes. Returns the commit's
    /// hash.
    ///
    /// # Errors
    /// The files change nothing, a path is outside the clone, or the push fails.
    pub fn commit(&self, message: &str, files: &[(&str, Option<&str>)]) -> Result<String> {
        for (path, content) in files {
            self.write(path, *content).with_context(|| format!("committing {path}"))?;
        }
        git(&self.clone, &["add", "--all"])?;
        git(&self.clone, &["commit", "--quiet", "--message", message])?;
        self.push()
    }

    /// Reverts a commit and pushes. Returns the new commit's hash.
    ///
    /// # Errors
    /// The commit does not exist, or later commits conflict with the revert.
    pub fn revert(&self, commit: &str) -> Result<String> {
        git(&self.clone, &["revert", "--no-edit", commit])?;
        self.push()
    }

    /// The hash of the branch's newest commit.
    ///
    /// # Errors
    /// Nothing is committed yet.
    pub fn head(&self) -> Result<String> {
        Ok(git(&self.clone, &["rev-parse", "HEAD"])?.trim().to_owned())
    }

    fn push(&self) -> Result<String> {
        git(&self.clone, &["push", "--quiet", "origin", BRANCH])?;
        self.head()
    }

    fn write(&self, path: &str, content: Option<&str>) -> Result<()> {
        let inside = Path::new(path).components().all(|part| matches!(part, std::path::Component::Normal(_)));
        ensure!(inside, "the path must lie inside the repository");
        let target = self.clone.join(path);
        match content {
            Some(text) => {
                if let Some(parent) = target.parent() {
                    std::fs::create_dir_all(parent)?;
                }
                std::fs::write(target, text)?;
            }
            None if target.is_dir() => std::fs::remove_dir_all(target)?,
            None => std::fs::remove_file(target)?,
        }
        Ok(())
    }
}

/// Runs git in a directory, ignoring the user's git configuration.
fn git(directory: &Path, arguments: &[&str]) -> Result<String> {
    let line = format!("git {}", arguments.join(" "));
    let output = isolated(Command::new("git").current_dir(directory).args(arguments))
        .output()
        .with_context(|| format!("starting `{line}`"))?;
    if !output.status.success() {
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        bail!("`{line}` in {}: {}\n{stdout}{stderr}", directory.display(), output.status);
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn isolated(command: &mut Command) -> &mut Command {
    command
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .env("GIT_TERMINAL_PROMPT", "0")
        .env("GIT_AUTHOR_NAME", "Platform Team")
        .env("GIT_AUTHOR_EMAIL", "platform@example.org")
        .env("GIT_COMMITTER_NAME", "Platform Team")
        .env("GIT_COMMITTER_EMAIL", "platform@example.org")
        // The machine's proxy cannot reach a server inside the lab's network namespace.
        .env("NO_PROXY", "*")
        .env("no_proxy", "*")
}

fn path_text(path: &Path) -> Result<&str> {
    path.to_str().with_context(|| format!("{} is not UTF-8", path.display()))
}
