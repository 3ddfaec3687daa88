//! `lbstack upgrade-crd`: the Helm hook that upgrades the stack's CRD. `helm upgrade` leaves the CRD as it is.
//!
//! The hook has its own short-lived service account. The operator's account can only read this CRD.

use crate::connect;
use anyhow::{Context as _, anyhow};
use api_client::error::chain;
use crds::schema;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};

/// Helm 4 applies the CRD again at each install, and fails on fields that another manager owns.
const FIELD_MANAGER: &str = "helm";

/// Replaces the schemas of the stack's CRD with this version's. The chart runs it only if the cluster's CRD is older.
///
/// # Errors
/// The API server cannot be reached, or refuses the change.
pub async fn run() -> anyhow::Result<()> {
    let client = connect::client().await?;
    let name = schema::stack_crd_name();
    let crd = schema::all().into_iter().find(|crd| crd.name_any() == name).context("the stack has no CRD")?;
    let parameters = PatchParams::apply(FIELD_MANAGER).force();
    let patched = Api::<CustomResourceDefinition>::all(client).patch(&name, &parameters, &Patch::Apply(crd)).await;
    patched.map_err(|error| anyhow!("upgrading CustomResourceDefinition {name}: {}", chain(&error)))?;
    println!("CustomResourceDefinition {name} has schema number {}", schema::CRD_NUMBER);
    Ok(())
}
