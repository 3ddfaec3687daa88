//! What `spec.profile` stands for. Unset, it is `Recommended`.
//!
//! A released profile never changes, because an upgrade must not change a stack.

use crds::LoadBalancerStackSpec;
use crds::stack::{Profile, Rollout};

/// Gives each unset switch the value of the profile.
pub(super) fn resolve(spec: &mut LoadBalancerStackSpec) {
    spec.rollout.get_or_insert(Rollout::Guarded);
    spec.fast_failover.get_or_insert_default().paths.get_or_insert(true);
    if spec.profile == Some(Profile::Production) {
        spec.require_approval.get_or_insert(true);
        spec.node_rules.get_or_insert(true);
        spec.fast_failover.get_or_insert_default().pods.get_or_insert(true);
        spec.speakers.get_or_insert_default().drain_on.get_or_insert_default().cordon.get_or_insert(true);
    }
}

/// Whether only a preferred node preempts. [`resolve`] cannot write this, because `speakers.preempt` is a boolean.
pub(super) fn returns_to_preferred(spec: &LoadBalancerStackSpec) -> bool {
    spec.speakers.as_ref().is_none_or(|speakers| speakers.preempt.is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(yaml: &str) -> LoadBalancerStackSpec {
        serde_yaml::from_str(yaml).unwrap()
    }

    fn resolved(yaml: &str) -> LoadBalancerStackSpec {
        let mut spec = spec(yaml);
        resolve(&mut spec);
        LoadBalancerStackSpec { profile: None, ..spec }
    }

    #[test]
    fn profile_stands_for_its_switches() {
        assert_eq!(resolved("{}"), resolved("profile: Recommended"));
        assert_eq!(resolved("profile: Recommended"), spec("{rollout: Guarded, fastFailover: {paths: true}}"));
        let production = "{rollout: Guarded, requireApproval: true, nodeRules: true, \
                          fastFailover: {paths: true, pods: true}, speakers: {drainOn: {cordon: true}}}";
        assert_eq!(resolved("profile: Production"), spec(production));
    }

    #[test]
    fn field_that_the_user_sets_wins_and_keeps_the_profile_for_its_siblings() {
        let own = "rollout: Staged, requireApproval: false, nodeRules: false";
        let written = "fastFailover: {pods: false}, speakers: {drainOn: {taints: [reboot]}}";
        let result = "fastFailover: {pods: false, paths: true}, speakers: {drainOn: {taints: [reboot], cordon: true}}";
        assert_eq!(
            resolved(&format!("{{profile: Production, {own}, {written}}}")),
            spec(&format!("{{{own}, {result}}}"))
        );
    }

    #[test]
    fn addresses_return_to_a_preferred_node_only_without_preempt() {
        assert!(returns_to_preferred(&spec("profile: Recommended")));
        assert!(!returns_to_preferred(&spec("{profile: Recommended, speakers: {preempt: false}}")));
        assert!(returns_to_preferred(&spec("{}")));
    }
}
