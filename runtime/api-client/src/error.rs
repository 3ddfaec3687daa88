//! Describes errors for logs and conditions.

use std::error::Error;

/// An error with all its causes, on one line. The JSON log format would show only the outermost.
#[must_use]
pub fn chain(error: &(dyn Error + 'static)) -> String {
    // kube's own text for a refusal adds the whole response in debug format.
    let boxed = error.downcast_ref::<Box<kube::Error>>().map(|it| &**it);
    if let Some(kube::Error::Api(status)) = error.downcast_ref::<kube::Error>().or(boxed) {
        return if status.message.is_empty() { format!("status {}", status.code) } else { status.message.clone() };
    }
    let Some(source) = error.source() else { return error.to_string() };
    // Some errors already quote their cause.
    let (own, quoted) = (error.to_string(), source.to_string());
    match own.strip_suffix(&quoted) {
        Some(prefix) => format!("{prefix}{}", chain(source)),
        None => format!("{own}: {}", chain(source)),
    }
}

#[cfg(test)]
mod tests {
    use kube::core::Status;
    use kube::runtime::watcher;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("the API request failed")]
    struct Failed(#[source] watcher::Error);

    #[test]
    fn boxed_refusal_shows_only_its_message() {
        let refusal = Box::new(kube::Error::Api(Status::failure("exceeded quota", "Forbidden").boxed()));
        assert_eq!(chain(&refusal), "exceeded quota");
    }

    #[test]
    fn each_cause_appears_once() {
        let refusal = kube::Error::Api(Status::failure("denied by a webhook", "Forbidden").boxed());
        assert_eq!(
            chain(&Failed(watcher::Error::WatchStartFailed(refusal))),
            "the API request failed: failed to start watching object: denied by a webhook"
        );
    }
}
