//! Reads objects from a cluster, found as kubectl finds it. Nothing here writes.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use api_client::Timeouts;
use k8s_openapi::apimachinery::pkg::version::Info;
use kube::api::{GetParams, ListParams};
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::core::Request;
use kube::{Client, Config};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

const PAGE_SIZE: u32 = 500;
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
        _ = rustls::crypto::ring::default_provider().install_default();
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let config = runtime.block_on(self.config()).map_err(|error| anyhow!(api_client::redact(&error)))?;
        let Some(config) = config else { return Ok(None) };
        let server = config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let client = runtime.block_on(async { api_client::new(config, Timeouts::REMOTE) });
        let client = client.with_context(|| format!("cannot connect to {server}"))?;
        Ok(Some(Cluster { client, server, runtime }))
    }

    async fn config(&self) -> Result<Option<Config>, KubeconfigError> {
        let is_named = self.kubeconfig.is_some() || self.context.is_some();
        let kubeconfig = match self.kubeconfig.as_ref().map_or_else(Kubeconfig::read, Kubeconfig::read_from) {
            Ok(kubeconfig) if is_named || kubeconfig.current_context.as_ref().is_some_and(|name| !name.is_empty()) => {
                kubeconfig
            }
            Ok(_) | Err(KubeconfigError::FindPath | KubeconfigError::ReadConfig(..)) if !is_named => {
                return Ok(Config::incluster().ok());
            }
            other => other?,
        };
        let options = KubeConfigOptions { context: self.context.clone(), ..KubeConfigOptions::default() };
        Config::from_custom_kubeconfig(kubeconfig, &options).await.map(Some)
    }
}

/// The error for a missing kubeconfig. k3s' own kubectl finds its file unaided, so users may not know of that file.
fn no_cluster(root: &Path) -> String {
    let fix = match DISTRIBUTION_KUBECONFIGS.iter().map(|file| root.join(file)).find(|file| file.exists()) {
        Some(file) => format!("run `export KUBECONFIG={}`, a file that by default only root may read", file.display()),
        None => "set KUBECONFIG or pass --kubeconfig".to_owned(),
    };
    format!("no cluster is configured; {fix}")
}

/// A connection to an API server.
pub(crate) struct Cluster {
    pub(crate) client: Client,
    /// The URL of the API server.
    pub(crate) server: String,
    /// Drives the client.
    pub(crate) runtime: Runtime,
}

#[derive(Deserialize)]
struct Page<T> {
    kind: String,
    metadata: Value,
    items: Vec<T>,
}

impl Cluster {
    /// The version of the API server.
    pub(crate) fn version(&self) -> anyhow::Result<Info> {
        let version = self.wait("the version", self.client.apiserver_version())?;
        version.with_context(|| format!("{} is not a Kubernetes API server; check --context", self.server))
    }

    /// All objects of a resource, in one namespace or in all. Empty if the cluster does not serve the resource.
    pub(crate) fn list(&self, api_version: &str, plural: &str, namespace: Option<&str>) -> anyhow::Result<Vec<Value>> {
        let mut objects = Vec::new();
        self.pages(api_version, plural, namespace, |page: Page<Value>| {
            for mut object in page.items {
                object["apiVersion"] = api_version.into();
                object["kind"] = page.kind.trim_end_matches("List").into();
                objects.push(object);
            }
        })?;
        Ok(objects)
    }

    /// All objects of a resource in all namespaces, as a type that may keep only some of their fields.
    pub(crate) fn list_as<T: DeserializeOwned>(&self, api_version: &str, plural: &str) -> anyhow::Result<Vec<T>> {
        let mut objects = Vec::new();
        self.pages(api_version, plural, None, |page| objects.extend(page.items))?;
        Ok(objects)
    }

    /// The objects of a namespace that match a label selector.
    pub(crate) fn select(
        &self,
        api_version: &str,
        plural: &str,
        namespace: &str,
        labels: &str,
    ) -> anyhow::Result<Vec<Value>> {
        let request = resource(api_version, plural, Some(namespace)).list(&ListParams::default().labels(labels))?;
        Ok(self.wait(plural, self.client.request::<Page<Value>>(request))?.map(|page| page.items).unwrap_or_default())
    }

    /// One object; `None` if it does not exist.
    pub(crate) fn get(
        &self,
        api_version: &str,
        plural: &str,
        namespace: Option<&str>,
        name: &str,
    ) -> anyhow::Result<Option<Value>> {
        let request = resource(api_version, plural, namespace).get(name, &GetParams::default())?;
        self.wait(plural, self.client.request(request))
    }

    fn pages<T: DeserializeOwned>(
        &self,
        api_version: &str,
        plural: &str,
        namespace: Option<&str>,
        mut each: impl FnMut(Page<T>),
    ) -> anyhow::Result<()> {
        let resource = resource(api_version, plural, namespace);
        let mut params = ListParams::default().limit(PAGE_SIZE);
        while let Some(page) = self.wait(plural, self.client.request::<Page<T>>(resource.list(&params)?))? {
            params.continue_token =
                page.metadata["continue"].as_str().filter(|token| !token.is_empty()).map(Into::into);
            each(page);
            if params.continue_token.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Waits for an answer; `None` for 404.
    fn wait<T>(&self, plural: &str, request: impl Future<Output = kube::Result<T>>) -> anyhow::Result<Option<T>> {
        match self.runtime.block_on(request) {
            Ok(answer) => Ok(Some(answer)),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
            Err(error) => Err(anyhow!("cannot read {plural} from {}: {}", self.server, cause(&error))),
        }
    }
}

/// The API server's message, or else the innermost error.
pub(crate) fn cause(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error {
        return status.message.clone();
    }
    anyhow::Chain::new(error).next_back().unwrap_or(error).to_string()
}

fn resource(api_version: &str, plural: &str, namespace: Option<&str>) -> Request {
    let root = if api_version.contains('/') { "apis" } else { "api" };
    let scope = namespace.map(|name| format!("namespaces/{name}/")).unwrap_or_default();
    Request::new(format!("/{root}/{api_version}/{scope}{plural}"))
}

#[cfg(test)]
mod tests;
