//! The handover of the relay's lists. The old speaker sends them as JSON and closes the connection. It keeps its own
//! rules until it ends.

use std::time::Duration;

use speaker_core::node_rules::relay::Lists;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time;

use super::socket;
use crate::host::alarm::now;

const NAME: &str = "lbstack-relay";
/// The time limit of each side.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How often a new speaker checks whether the old one has released the name.
const LISTEN_RETRY: Duration = Duration::from_secs(1);

/// The lists of this node's previous speaker, if one runs and has any.
pub(crate) async fn inherit() -> Option<Lists> {
    let mut json = Vec::new();
    time::timeout(TIMEOUT, socket::connect(NAME)?.read_to_end(&mut json)).await.ok()?.ok()?;
    Some(Lists::restore(serde_json::from_slice(&json).ok()?, now()))
}

/// Sends the lists to each later speaker.
pub(crate) async fn offer(lists: watch::Receiver<Lists>) {
    let listener = loop {
        match socket::listen(NAME) {
            Ok(listener) => break listener,
            Err(_taken) => time::sleep(LISTEN_RETRY).await,
        }
    };
    loop {
        let mut stream = socket::accept(&listener).await;
        let json = serde_json::to_vec(&lists.borrow().save(now())).unwrap_or_default();
        // A speaker that gets nothing starts as it would after a boot.
        let _sent = time::timeout(TIMEOUT, stream.write_all(&json)).await;
    }
}
