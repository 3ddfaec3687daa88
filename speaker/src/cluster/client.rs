//! The connection to the API server.

use std::time::Duration;

use anyhow::Context;
use kube::client::ClientBuilder;
use kube::{Client, Config};
use speaker_core::layer2::availability::MAX_READ_TIMEOUT;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a connection may stay silent before it counts as dead: a server that loses power never closes it.
/// It must be longer than a watch request lasts.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(90);
const _: () = assert!(READ_TIMEOUT.as_secs() < MAX_READ_TIMEOUT.as_secs());

/// Creates a client from a kubeconfig or from the pod's service account, and returns it with its configuration.
pub(crate) async fn new() -> anyhow::Result<(Client, Config)> {
    // The kubeconfig error is dropped because the parser quotes the file, which may contain a token.
    let found = Config::infer().await.or_else(|_| Config::incluster());
    let mut config =
        found.context("no API server credentials: neither a service account nor a kubeconfig is usable")?;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    config.reset_reader_on_write = true;
    let builder = ClientBuilder::try_from(config.clone()).context("cannot create the API server client")?;
    Ok((builder.with_layer(&runtime::utf8::layer()).build(), config))
}
