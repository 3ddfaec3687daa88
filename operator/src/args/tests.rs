use super::*;
use clap::Parser;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

fn parsed(flags: &[&str]) -> Result<Args, String> {
    let line = ["operator", "--namespace", "lb"].iter().chain(flags);
    Line::try_parse_from(line).map(|line| line.args).map_err(|error| error.to_string())
}

#[test]
fn only_the_namespace_flag_is_required() {
    let args = parsed(&[]).unwrap();
    assert_eq!((args.pod_name, args.load_balancer_class.as_str()), (None, ""));
}

#[test]
fn a_class_is_a_name_with_or_without_a_prefix_or_nothing() {
    for class in ["", "internal-vip", "example.org/alone", "example.org/A_b.c", "0"] {
        assert_eq!(parsed(&["--load-balancer-class", class]).unwrap().load_balancer_class, class);
    }
}

#[test]
fn an_invalid_class_is_rejected_with_flag_and_value() {
    for class in [" ", "a b", "/a", "a/", "a/b/c", "-a", "a-", "Example.org/a", "a..b/c", "ä", &"a".repeat(64)] {
        let error = parsed(&[&format!("--load-balancer-class={class}")]).err().unwrap_or_default();
        assert!(error.contains("--load-balancer-class") && error.contains(class), "{class:?}: {error:?}");
        assert!(error.contains("internal-vip"), "{error}");
    }
}

#[test]
fn a_lease_duration_out_of_range_is_rejected_with_the_range() {
    assert_eq!(parsed(&["--lease-seconds=60"]).unwrap().lease_seconds, 60);
    for seconds in ["0", "9", "61"] {
        let error = parsed(&["--lease-seconds", seconds]).unwrap_err();
        assert!(error.contains("--lease-seconds") && error.contains("10..=60"), "{error}");
    }
}
