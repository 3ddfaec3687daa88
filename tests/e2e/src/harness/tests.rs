use super::*;
use crate::network::PodNetwork;

fn parse(words: &[&str]) -> Result<Selection> {
    Selection::parse(["lab"].iter().chain(words).map(ToString::to_string))
}

fn is_selected(words: &[&str]) -> bool {
    parse(words).unwrap().contains("machinery::some_test")
}

#[test]
fn filters_and_skips_select_tests() {
    for words in [&[][..], &["other", "some"], &["--exact", "machinery::some_test"], &["--skip", "other"]] {
        assert!(is_selected(words), "{words:?}");
    }
    for words in [&["other"][..], &["--exact", "some"], &["--skip", "some"]] {
        assert!(!is_selected(words), "{words:?}");
    }
}

#[test]
fn dump_directory_has_a_shell_safe_test_name() {
    let directory = directory("machinery::some_test");
    assert!(directory.ends_with("target/lab/machinery--some_test"), "{}", directory.display());
}

#[test]
fn test_has_its_own_tags_and_those_of_its_area() {
    let (name, tags) = Tags::parse(["bgp", "bfd @cilium", "long::one @current-routers @alone"]).unwrap();
    assert_eq!((name.as_str(), tags.phase), ("bgp::bfd::long::one", Phase::Alone));
    assert!(tags.declare(&[]));
    assert!(tags.declare(&[Variant::Network(PodNetwork::Cilium), Variant::CurrentRouters]));
    assert!(!tags.declare(&[Variant::Network(PodNetwork::CiliumDsr), Variant::CurrentRouters]));
}

#[test]
fn unknown_tag_is_named() {
    let error = Tags::parse(["bgp", "bfd", "one @calico"]).unwrap_err();
    assert!(error.to_string().starts_with("test bgp::bfd::one has the unknown tag @calico"), "{error}");
}

fn check(words: &str) -> Result<()> {
    parse(&Vec::from_iter(words.split_whitespace()))?.check(&["bgp::one", "layer2::two"])
}

#[test]
fn filter_or_skip_that_matches_no_test_is_named() {
    for words in ["bgp:: gone", "--skip gone", "--skip=gone", "--list gone"] {
        assert!(check(words).unwrap_err().to_string().starts_with(r#"no test matches ["gone"]"#), "{words}");
    }
    assert!(check("--exact bgp::").is_err());
}

#[test]
fn skips_may_cancel_some_filters_but_not_all() {
    for words in ["", "bgp:: layer2:: --skip one", "--test-threads 1 --exact bgp::one"] {
        check(words).unwrap();
    }
    assert!(check("bgp:: --skip one").unwrap_err().to_string().contains("leaves no test"));
}

#[test]
fn table_of_times_has_the_latest_row_of_each_test_and_the_longest_first() {
    let mut table = String::new();
    for (test, body) in [("one", 100), ("two", 90), ("one", 5)] {
        let [start, install, body, cpu] = [7, 8, body, 30].map(std::time::Duration::from_secs);
        table = times::with_row(&table, test, &times::Times { start, install, body, cpu });
    }
    assert_eq!(table, "total\tstart\tinstall\tbody\tcpu\ttest\n105\t7\t8\t90\t30\ttwo\n20\t7\t8\t5\t30\tone\n");
}

#[test]
fn shards_run_each_test_once() {
    let shards = ["--shard=1/3", "--shard=2/3", "--shard=3/3"].map(|flag| parse(&[flag]).unwrap().shard);
    assert_eq!(shards.map(|shard| shard.of(vec![1, 2, 3, 4])), [vec![1, 4], vec![2], vec![3]]);
    for flag in ["--shard=0/3", "--shard=4/3", "--shard=2"] {
        assert!(parse(&[flag]).is_err(), "{flag}");
    }
}

/// Two shared tests and one other, in each of two kinds of lab.
fn cases() -> Vec<Case> {
    const AREAS: &[Area] =
        &[("area", &[("one @shared", |_| Ok(())), ("own", |_| Ok(())), ("two @shared", |_| Ok(()))])];
    let suites = [
        Suite { name: "large", areas: AREAS, lab: || LabOptions::with_nodes(5) },
        Suite { name: "usual", areas: AREAS, lab: LabOptions::default },
    ];
    suites.iter().flat_map(Suite::cases).map(Result::unwrap).collect()
}

fn order(words: &[&str]) -> Vec<String> {
    let selection = parse(words).unwrap();
    let cases = select(cases(), &selection).unwrap();
    schedule(&cases, Phase::SideBySide, &selection).iter().map(|case| case.name.replace("::area::", " ")).collect()
}

#[test]
fn tests_of_one_group_run_in_a_row() {
    assert_eq!(order(&[]), ["large own", "usual own", "large one", "large two", "usual one", "usual two"]);
}

#[test]
fn tests_that_are_named_in_full_keep_their_order() {
    assert_eq!(order(&["usual::area::two", "usual::area::one"]), ["usual two", "usual one"]);
}

#[test]
fn own_labs_flag_dissolves_every_group() {
    let cases = select(cases(), &parse(&["--own-labs", "usual"]).unwrap()).unwrap();
    assert_eq!(Vec::from_iter(cases.iter().map(Case::group)), [None, None, None]);
}
