//! The readiness of the nodes' API servers, which decides who announces the address of `spec.apiServer`.
//!
//! Each speaker checks its own node's server and publishes the result in its member record, so failover needs no API
//! server. A failing node leaves the address to one that passes. If all fail, the address stays announced.

use std::time::Duration;

/// Time between checks.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The timeout of one check.
pub const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// Consecutive results that change the state. Each move breaks the clients' watches, so one slow answer must not cause one.
const THRESHOLD: u32 = 3;

/// Derives the readiness of the local API server from consecutive checks.
#[derive(Debug, Clone, Copy, Default)]
pub enum Monitor {
    /// There is no result yet. The first one counts at once, so that a restarted speaker attracts no traffic.
    #[default]
    Unchecked,
    /// There is a result.
    Checked {
        /// Whether the server counts as ready.
        is_ready: bool,
        /// How many checks in a row had the other result.
        contrary: u32,
    },
}

impl Monitor {
    /// Takes the result of a check, and returns whether the server counts as ready.
    pub fn handle_check(&mut self, passed: bool) -> bool {
        let (is_ready, contrary) = match *self {
            Self::Checked { is_ready, contrary } if passed != is_ready && contrary + 1 < THRESHOLD => {
                (is_ready, contrary + 1)
            }
            Self::Checked { .. } | Self::Unchecked => (passed, 0),
        };
        *self = Self::Checked { is_ready, contrary };
        is_ready
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn states(checks: &str) -> String {
        let mut monitor = Monitor::default();
        checks.chars().map(|check| if monitor.handle_check(check == '+') { '+' } else { '-' }).collect()
    }

    #[test]
    fn first_result_counts_at_once_and_later_ones_after_three_in_a_row() {
        assert_eq!(states("-++-+++"), "------+");
        assert_eq!(states("+--+---"), "++++++-");
    }
}
