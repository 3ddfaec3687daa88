use super::*;

#[test]
fn every_pattern_compiles() {
    RULES.iter().for_each(|(_, pattern, ..)| _ = Regex::new(pattern).unwrap());
}

#[test]
fn field_that_no_rule_names_is_a_gap() {
    for role in
        [Stack, OwnRelease, Installation, Service, Release, Controlled, Applier, Expanded, Values, Dependency, Policy]
    {
        for field in ["spec.future", "spec.intervalOfTheFuture", "future", "metadata.finalizers[0]"] {
            assert!(matches!(of_field(role, field).0, Gap(_)), "{role:?} {field}");
        }
    }
}

#[test]
fn annotation_is_harmless_unless_a_deployment_tool_reads_it() {
    assert_eq!(of_field(Service, "metadata.annotations.example.com/team").0, Harmless);
    for key in ["config.kubernetes.io/local-config", "argocd.argoproj.io/hook", "kustomize.toolkit.fluxcd.io/ssa"] {
        assert_eq!(of_field(Service, &format!("metadata.annotations.{key}")).0, Gap(Fix::Diff), "{key}");
    }
}
