//! Searches text that the plan cannot parse for signs of a load balancer.

use operator_core::address::AddressRange;
use operator_core::address::input::request::is_request_annotation;

/// Whether a text names a load balancer, one of its annotations, or one of lbstack's kinds.
pub(super) fn mentions_service(text: &str) -> bool {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"./-".contains(it));
    ["oadBalancer", "\"loadbalancer\"", "load_balancer", "lbstack.dev"].iter().any(|word| text.contains(word))
        || words.filter(|word| word.contains('/')).any(is_request_annotation)
}

/// Whether a text has an address of one of the ranges.
pub(super) fn has_address(text: &str, ranges: &[AddressRange]) -> bool {
    let words = text.split(|it: char| !it.is_ascii_hexdigit() && !".:".contains(it));
    words.filter_map(|word| word.parse().ok()).any(|address| ranges.iter().any(|range| range.contains(address)))
}

/// Whether a line is blank, is a comment or selects an image.
pub(super) fn is_inert(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || ["#", "image:", "- image:", "tag:"].iter().any(|start| line.starts_with(start))
}
