//! Finds a cluster as kubectl does, and connects to it.

use std::env;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use api_client::Timeouts;
use kube::Config;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use tokio::runtime::Builder;

use super::connection::{Cluster, plugin_failure};
use super::tls;

/// The kubeconfigs of distributions that write none to `~/.kube/config`, below the root directory.
const DISTRIBUTION_KUBECONFIGS: [&str; 2] = ["etc/rancher/k3s/k3s.yaml", "etc/rancher/rke2/rke2.yaml"];

/// The flags that select a cluster.
#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = "Cluster")]
pub(crate) struct ClusterArgs {
    /// The kubeconfig file [default: $KUBECONFIG, then ~/.kube/config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME")]
    context: Option<String>,
    /// The namespace to look in
    #[arg(short, long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
}

impl ClusterArgs {
    /// Connects to the cluster that the flags or the environment name.
    pub(crate) fn connect(&self) -> anyhow::Result<Cluster> {
        self.connect_if_configured()?.with_context(|| no_cluster(Path::new("/")))
    }

    /// Like [`Self::connect`], but `None` if nothing names a cluster.
    pub(crate) fn connect_if_configured(&self) -> anyhow::Result<Option<Cluster>> {
        // This fails only if a provider is installed already.
        _ = tls::provider().install_default();
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let config = runtime.block_on(self.config()).map_err(|error| anyhow!(api_client::redact(&error)))?;
        let Some(config) = config else { return Ok(None) };
        let server = config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let client = runtime.block_on(async { api_client::new(config, Timeouts::REMOTE) });
        let client = client.map_err(anyhow::Error::from).map_err(|error| match plugin_failure(error.as_ref()) {
            Some(failure) => anyhow!(failure),
            None => error,
        });
        let client = client.with_context(|| format!("cannot connect to {server}"))?;
        Ok(Some(Cluster { client, server, runtime, deadline: None }))
    }

    /// The name and the value of each flag that is set.
    pub(crate) fn flags(&self) -> impl Iterator<Item = (&str, &Path)> {
        let names = [("context", &self.context), ("namespace", &self.namespace)].into_iter();
        let names = names.filter_map(|(flag, value)| Some((flag, Path::new(value.as_ref()?))));
        self.kubeconfig.iter().map(|file| ("kubeconfig", &**file)).chain(names)
    }

    async fn config(&self) -> Result<Option<Config>, KubeconfigError> {
        let is_named = self.kubeconfig.is_some() || self.context.is_some();
        let kubeconfig = self.kubeconfig.as_ref().map_or_else(read_default, Kubeconfig::read_from)?;
        if !is_named && kubeconfig.current_context.as_deref().is_none_or(str::is_empty) {
            return Ok(Config::incluster().ok());
        }
        let options = KubeConfigOptions { context: self.context.clone(), ..KubeConfigOptions::default() };
        Config::from_custom_kubeconfig(kubeconfig, &options).await.map(Some)
    }
}

/// Whether the user has set up a kubeconfig, even one that names no cluster.
pub(crate) fn is_present() -> bool {
    !listed_files().is_empty() || Kubeconfig::read().is_ok()
}

fn listed_files() -> Vec<PathBuf> {
    env::split_paths(&env::var_os("KUBECONFIG").unwrap_or_default())
        .filter(|file| !file.as_os_str().is_empty())
        .collect()
}

/// Merges the files in `KUBECONFIG`, or else reads `~/.kube/config`. A missing file is skipped, and any other error counts.
fn read_default() -> Result<Kubeconfig, KubeconfigError> {
    let listed = listed_files();
    let mut files = listed.iter().map(Kubeconfig::read_from).chain(listed.is_empty().then(Kubeconfig::read));
    files.try_fold(Kubeconfig::default(), |merged, file| match file {
        Err(KubeconfigError::FindPath) => Ok(merged),
        Err(KubeconfigError::ReadConfig(error, _)) if error.kind() == ErrorKind::NotFound => Ok(merged),
        file => merged.merge(file?),
    })
}

/// The error for a missing kubeconfig. k3s' own kubectl finds its file unaided, so users may not know of that file.
fn no_cluster(root: &Path) -> String {
    let fix = match DISTRIBUTION_KUBECONFIGS.iter().map(|file| root.join(file)).find(|file| file.exists()) {
        Some(file) => format!("run `export KUBECONFIG={}`, a file that by default only root may read", file.display()),
        None => "set KUBECONFIG or pass --kubeconfig".to_owned(),
    };
    format!("no cluster is configured; {fix}")
}

#[cfg(test)]
mod tests;
