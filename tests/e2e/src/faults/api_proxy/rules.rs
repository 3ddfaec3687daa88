//! Decides, without IO, whether a request is forwarded or gets a fault.

use std::time::Duration;

use jiff::Timestamp;

/// A fault that the proxy applies to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Responds with 503 and a Kubernetes `Status`, without forwarding the request.
    Refuse,
    /// Neither forwards the request nor responds.
    Hang,
    /// Closes the connection without forwarding the request.
    Cut,
    /// Forwards the request, then closes the connection. The write succeeds, but the client does not know.
    LoseAnswer,
    /// Forwards the request after a delay.
    Delay(Duration),
}

/// A request that the proxy received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxiedRequest {
    /// The time of arrival.
    pub at: Timestamp,
    /// `GET`, `POST`, `PATCH`, …
    pub method: String,
    /// Path and query.
    pub path: String,
    /// The `User-Agent` header.
    pub agent: String,
    /// The proxy's decision.
    pub outcome: Outcome,
}

/// The proxy's decision for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The request was forwarded unchanged.
    Passed,
    /// The request got a fault.
    Faulted(Fault),
}

/// Whether a request can change an object. Reads, dry runs, access reviews and Leases do not count.
#[must_use]
pub fn is_write(request: &ProxiedRequest) -> bool {
    let harmless = ["dryRun=All", "/leases", "tokenreviews", "subjectaccessreviews", "selfsubject"];
    !["GET", "HEAD", "OPTIONS"].contains(&request.method.as_str())
        && !harmless.iter().any(|part| request.path.contains(part))
}

type Matcher = Box<dyn Fn(&ProxiedRequest) -> bool + Send>;

/// The active rule and the request log.
#[derive(Default)]
pub(super) struct Rules {
    armed: Option<Armed>,
    requests: Vec<ProxiedRequest>,
}

struct Armed {
    left: usize,
    fault: Fault,
    matches: Matcher,
    injected: usize,
}

impl Rules {
    pub(super) fn arm(&mut self, pass: usize, fault: Fault, matches: Matcher) {
        self.armed = Some(Armed { left: pass, fault, matches, injected: 0 });
    }

    pub(super) fn disarm(&mut self) {
        self.armed = None;
    }

    /// Decides the outcome of a request and logs it.
    pub(super) fn decide(&mut self, mut request: ProxiedRequest) -> Outcome {
        if let Some(armed) = self.armed.as_mut().filter(|armed| (armed.matches)(&request)) {
            if armed.left > 0 {
                armed.left -= 1;
            } else {
                armed.injected += 1;
                request.outcome = Outcome::Faulted(armed.fault);
            }
        }
        let outcome = request.outcome;
        self.requests.push(request);
        outcome
    }

    pub(super) fn requests(&self) -> &[ProxiedRequest] {
        &self.requests
    }

    pub(super) fn faults(&self) -> usize {
        self.armed.as_ref().map_or(0, |armed| armed.injected)
    }

    pub(super) fn left(&self) -> usize {
        self.armed.as_ref().map_or(0, |armed| armed.left)
    }
}
