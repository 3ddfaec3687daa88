//! Reads objects from an API server.

use anyhow::{Context as _, anyhow};
use k8s_openapi::apimachinery::pkg::version::Info;
use kube::Client;
use kube::api::{GetParams, ListParams};
use kube::client::AuthError;
use kube::core::Request;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::time::Instant;

const PAGE_SIZE: u32 = 500;

/// A connection to an API server.
pub(crate) struct Cluster {
    pub(crate) client: Client,
    /// The URL of the API server.
    pub(crate) server: String,
    /// Drives the client.
    pub(crate) runtime: Runtime,
    /// The time after which every read fails at once.
    pub(crate) deadline: Option<Instant>,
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

    /// The API version and name of each kind that the cluster serves.
    pub(crate) fn kinds(&self) -> anyhow::Result<Vec<(String, String)>> {
        let groups = self.wait("the API groups", self.client.list_api_groups())?.unwrap_or_default().groups;
        let mut lists = Vec::from_iter(self.wait("the core API", self.client.list_core_api_resources("v1"))?);
        let versions = groups.iter().flat_map(|group| &group.versions);
        let requests = versions.map(|it| self.client.list_api_group_resources(&it.group_version));
        // An aggregated API whose server is down must not fail the others.
        lists.extend(self.runtime.block_on(futures::future::join_all(requests)).into_iter().flatten());
        let mut kinds = Vec::new();
        for list in &lists {
            kinds.extend(list.resources.iter().map(|it| (list.group_version.clone(), it.kind.clone())));
        }
        Ok(kinds)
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

    /// Passes each object of a resource to `visit`, and holds only one page at a time.
    pub(crate) fn visit(
        &self,
        api_version: &str,
        plural: &str,
        namespace: Option<&str>,
        mut visit: impl FnMut(&Value),
    ) -> anyhow::Result<()> {
        self.pages(api_version, plural, namespace, |page: Page<Value>| page.items.iter().for_each(&mut visit))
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
        let answer = self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = runtime::deadline::sleep_until(self.deadline) => None,
                answer = request => Some(answer),
            }
        });
        match answer.with_context(|| format!("{} was too slow to send {plural}", self.server))? {
            Ok(answer) => Ok(Some(answer)),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
            Err(error) => Err(anyhow!(ReadError {
                message: format!("cannot read {plural} from {}: {}", self.server, cause(&error)),
                is_forbidden: matches!(error, kube::Error::Api(status) if status.code == 403),
            })),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct ReadError {
    message: String,
    is_forbidden: bool,
}

/// Whether a read has failed because the account lacks the right.
pub(crate) fn is_forbidden(error: &anyhow::Error) -> bool {
    error.downcast_ref::<ReadError>().is_some_and(|error| error.is_forbidden)
}

/// The API server's message, or else the innermost error.
pub(crate) fn cause(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error {
        return status.message.clone();
    }
    let innermost = || anyhow::Chain::new(error).next_back().unwrap_or(error).to_string();
    plugin_failure(error).unwrap_or_else(innermost)
}

/// Why a kubeconfig's credential plugin gave no token. kube's own errors quote the plugin's output, which may have one.
pub(super) fn plugin_failure(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    let failure = anyhow::Chain::new(error).find_map(|cause| cause.downcast_ref::<AuthError>())?;
    let what = if let AuthError::AuthExecRun { out, .. } = failure {
        format!("has failed with {}", out.status)
    } else if matches!(failure, AuthError::AuthExecParse(_) | AuthError::AuthExec(_)) {
        "has printed no valid credential".to_owned()
    } else {
        return None;
    };
    Some(format!("the kubeconfig's credential plugin {what}; `kubectl version` shows its message"))
}

/// Builds the requests for a resource.
pub(crate) fn resource(api_version: &str, plural: &str, namespace: Option<&str>) -> Request {
    let root = if api_version.contains('/') { "apis" } else { "api" };
    let scope = namespace.map(|name| format!("namespaces/{name}/")).unwrap_or_default();
    Request::new(format!("/{root}/{api_version}/{scope}{plural}"))
}
