//! Watches the other nodes' `Speaker`s for the few facts that speakers need from each other.
//!
//! Most writes change only a speaker's report, and set `status.reportOnly`. The list reads every object, and the watch
//! that follows asks the API server to skip those writes. Each would otherwise be sent to every node.
//!
//! The API server reports an object that stops matching the selector as deleted, so deletions mean nothing here.

use http::{Request, Response};
use kube::client::Body;
use kube::runtime::watcher::{Config, InitialListStrategy};
use kube::{Api, Client};
use speaker_core::view::NodeName;

use super::{Events, config, events};
use crate::cluster::object::SpeakerObject;

const SELECTOR: &str = "fieldSelector=";
/// `status.reportOnly!=true`, which also matches a status without the field.
const SELECTOR_WITHOUT_REPORTS: &str = "fieldSelector=status.reportOnly%21%3Dtrue%2C";

pub(super) fn watch(client: Client, namespace: &str, node: &NodeName) -> Events<SpeakerObject> {
    // kube's watcher has one selector for both of its requests, so the watch request is changed on its way.
    let client = Client::new(tower::service_fn(move |request| send(client.clone(), request)), namespace);
    // A streaming list is a watch request too, and would omit the Speakers whose last write was a report.
    let paged = Config { initial_list_strategy: InitialListStrategy::ListWatch, ..config() };
    events(Api::default_namespaced(client), paged.fields(&format!("metadata.name!={node}")))
}

async fn send(client: Client, request: Request<Body>) -> kube::Result<Response<Body>> {
    let uri = request.uri().to_string();
    if uri.contains("watch=true") {
        let narrowed = Request::get(uri.replacen(SELECTOR, SELECTOR_WITHOUT_REPORTS, 1)).body(Body::empty());
        return client.send(narrowed.map_err(kube::Error::HttpError)?).await;
    }
    client.send(request).await
}

#[cfg(test)]
mod tests {
    use futures::StreamExt;
    use serde_json::json;
    use tower_test::mock;

    use super::*;

    #[tokio::test]
    async fn only_the_watch_skips_reports() {
        let (service, mut server) = mock::pair::<Request<Body>, Response<Body>>();
        tokio::spawn(watch(Client::new(service, "default"), "lbstack-system", &"a".into()).count());
        let list = json!({"metadata": {"resourceVersion": "7"}, "items": []});
        let exchanges = [
            (false, "fieldSelector=metadata.name%21%3Da", list),
            (true, "fieldSelector=status.reportOnly%21%3Dtrue%2Cmetadata.name%21%3Da", json!({})),
        ];
        for (is_watch, selector, body) in exchanges {
            let (request, respond) = server.next_request().await.unwrap();
            let query: Vec<_> = request.uri().query().unwrap().split('&').collect();
            assert!(query.contains(&selector) && query.contains(&"resourceVersion=7") == is_watch, "{query:?}");
            respond.send_response(Response::new(body.to_string().into_bytes().into()));
        }
    }
}
