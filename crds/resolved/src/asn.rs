//! AS numbers in the dotted form that some routers show (RFC 5396).
//!
//! YAML reads them as decimal numbers, which turns 1.10 into 1.1 and 65001.0 into 65001: both are other AS numbers.
//! lbstack therefore refuses the form wherever it still has the text.

/// The error for a dotted AS number, with the plain one. `None` for any other text.
#[must_use]
pub fn dotted_error(text: &str) -> Option<String> {
    let (high, low) = text.split_once('.').filter(|_| !text.contains('+'))?;
    let plain = u32::from(high.parse::<u16>().ok()?) << 16 | u32::from(low.parse::<u16>().ok()?);
    Some(format!("is an AS number in dotted form; write it as {plain}"))
}

/// Like [`dotted_error`], but only if the path ends in a field for an AS number, in lbstack's format or in one that
/// `convert` reads.
#[must_use]
pub fn dotted_error_in(path: &str, text: &str) -> Option<String> {
    let error = dotted_error(text)?;
    let field = path.rsplit('.').next()?.to_ascii_lowercase();
    (field.ends_with("asn") || ["as", "peeras", "localas"].contains(&field.as_str())).then_some(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dotted_number_is_converted_from_its_text_and_only_in_a_field_for_an_as_number() {
        for (text, plain) in [("1.1", "65537"), ("1.10", "65546"), ("65001.0", "4259905536")] {
            assert!(dotted_error_in("spec.peerASN", text).unwrap().ends_with(plain), "{text}");
        }
        for text in ["65001", "65536.0", "1.", "1.2.3", "+1.2", "-1.2"] {
            assert_eq!(dotted_error(text), None, "{text}");
        }
        assert_eq!(dotted_error_in("spec.peerPort", "179.0"), None);
    }
}
