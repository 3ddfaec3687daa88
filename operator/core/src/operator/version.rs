//! Orders `resourceVersion`s, which are increasing numbers (KEP-5504).

/// Whether `version` is later than `than`. If either is not a number, any difference counts as later.
#[must_use]
pub fn is_newer(version: &str, than: &str) -> bool {
    match (version.parse::<u64>(), than.parse::<u64>()) {
        (Ok(version), Ok(than)) => version > than,
        (Ok(_) | Err(_), Ok(_) | Err(_)) => version != than,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_compare_as_numbers_and_otherwise_by_inequality() {
        assert!(is_newer("10", "9") && !is_newer("9", "10") && !is_newer("9", "9"));
        assert!(is_newer("x", "9") && is_newer("9", "") && !is_newer("x", "x"));
    }
}
