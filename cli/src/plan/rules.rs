//! The rules that account for a changed field. The first one that matches counts, and a field that none covers is a gap.

use std::sync::OnceLock;

use operator_core::address::AddressRange;
use operator_core::address::input::request::is_request_annotation;
use regex::Regex;

use super::outcome::Account::{self, Assumed, Built, Gap, Harmless, Simulated};
use super::outcome::Assumption::{PodsOnly, Upgrade};
use super::outcome::Fix;
use super::roles::Role::{self, *};

/// The roles, a regular expression for a field or one of its parents, the account, and the reason in a plan.
/// An empty list of roles stands for all.
type Rule = (&'static [Role], &'static str, Account, &'static str);

const READ: &str = "the simulation reads it";
const BUILT: &str = "the build carries it out";
const TIMING: &str = "it decides only when and how carefully a change is applied";

const RULES: [Rule; 29] = [
    (
        &[],
        r".*(nnotations|labels)\.((kustomize|helm)\.toolkit\.fluxcd\.io/|config\.kubernetes\.io/|helm\.sh/hook|argocd\.argoproj\.io/(hook|sync-options|skip|tracking|instance)).*",
        Gap(Fix::Diff),
        "it tells a deployment tool how to apply the object",
    ),
    (&[Container], r"metadata\.labels\.pod-security.*", Gap(Fix::Diff), "it may keep pods from starting"),
    (&[Policy], r"metadata\.(labels|annotations)", Gap(Fix::Diff), "a selector or a template may read it"),
    (&[Configuration, Service, Container], r"metadata\.labels", Simulated, READ),
    (&[Configuration], r"spec|data|stringData|type|metadata\.annotations\.lbstack\.dev/.*", Simulated, READ),
    (
        &[Controlled],
        r".*nnotations\.(external-dns|cert-manager|gethomepage|gatus).*",
        Harmless,
        "another controller reads it",
    ),
    (&[Controlled], r"metadata", Gap(Fix::Diff), "the controller may copy it to its Service"),
    (&[Controlled], r"spec\.listeners\[[^\]]*\]\.(hostname|tls|allowedRoutes)", Harmless, "it is no part of a Service"),
    (
        &[Controlled],
        r"spec\.(.*\.)?(envoyDeployment|envoyDaemonSet|telemetry|logging)",
        Assumed(PodsOnly),
        "it configures pods",
    ),
    (&[], r"metadata\.(labels|annotations)|sops|status", Harmless, "lbstack does not read it"),
    (
        &[Stack],
        r"spec\.(suspend|onRemoval|drainFor|loadBalancerClass|pools|l2Advertisements|bgpPeers|bgpAdvertisements|bfdProfiles|communities|valuesFrom|requireApproval|approved|apiServer)",
        Simulated,
        READ,
    ),
    (
        &[Stack],
        r"spec\.(interval|readyPolicy|rollout|reachabilityProbes|onDeletion|fastFailover|speakers\.(logLevel|labels|annotations|preempt))",
        Harmless,
        "it moves no address and stops no announcement",
    ),
    (
        &[Stack],
        r"spec\.speakers\.(nodeSelector|controlPlane|ignoreExcludeLabel|excludeInterfaces|affinity\.nodeAffinity)",
        Gap(Fix::Nodes),
        "it selects nodes or interfaces, which are unknown",
    ),
    (&[Stack], r"spec\.nodeRules", Gap(Fix::Diff), "the return path and the API server's address may depend on it"),
    (
        &[Stack, OwnRelease, Installation],
        r"(.*\.)?image(PullSecrets)?|spec\.(chart\.spec\.version|ref|url|targetRevision|dependencies)",
        Assumed(Upgrade),
        "it selects the version of lbstack",
    ),
    (&[OwnRelease], r"spec\.values\.stack", Simulated, READ),
    (
        &[OwnRelease, Installation],
        r"spec\.values\.(monitoring|commonLabels|operator\.(resources|podLabels|podAnnotations))|spec\.template\.spec\.containers\[[^\]]*\]\.resources",
        Harmless,
        "it moves no address and stops no announcement",
    ),
    (
        &[Service],
        r"spec\.(type|loadBalancerIP|loadBalancerClass|ipFamilies|ipFamilyPolicy|externalIPs|externalTrafficPolicy|ports|selector)",
        Simulated,
        READ,
    ),
    (
        &[Service],
        r"spec\.(sessionAffinity(Config)?|internalTrafficPolicy|trafficDistribution|publishNotReadyAddresses|allocateLoadBalancerNodePorts|loadBalancerSourceRanges)",
        Harmless,
        "it is no part of the request for an address",
    ),
    (
        &[Release, Unrecognized],
        r"spec\.(.*\.)?(image|imageName|imageTag|imagePullSecrets|tag|digest|env|envFrom|extraEnv|resources\.(limits|requests)|probes|\w+Probe|(podS|s)ecurityContext|persistence|podLabels|\w*[aA]nnotations)",
        Assumed(PodsOnly),
        "it configures pods",
    ),
    (
        &[Release, OwnRelease, Expanded, Applier, Dependency, Installation],
        r"spec\.(interval|retryInterval|timeout|wait|healthChecks|healthCheckExprs|dependsOn|maxHistory|test|driftDetection|chart\.spec\.interval|(install|upgrade|rollback)\.(remediation|timeout|crds|cleanupOnFail|createNamespace|strategy|disableWait\w*)|syncPolicy\.retry|revisionHistoryLimit|info|refreshInterval)",
        Harmless,
        TIMING,
    ),
    (
        &[Applier],
        r"spec\.(path|patches|components|ignoreMissingComponents|postBuild|targetNamespace|namePrefix|nameSuffix|commonMetadata|images|destination\.namespace|template|generators.*\.(list\.elements|git\.(directories|files)))",
        Built,
        BUILT,
    ),
    (
        &[Applier],
        r"spec\.(source|sources\[[^\]]*\])\.(path|chart|directory\.(recurse|include|exclude)|helm\.(values|valuesObject|valueFiles|parameters|releaseName)|kustomize\.(components|patches|namePrefix|nameSuffix|namespace|commonLabels|commonAnnotations|replicas|images))",
        Built,
        BUILT,
    ),
    (&[Expanded], r"spec\.templates\.\.helmignore", Gap(Fix::Diff), "it changes which templates are read"),
    (
        &[Expanded],
        r"spec\.(values|valuesFrom|chart\.spec\.(chart|version)|chartName|chartRef|version|templates|dependencies|url|path|targetRevision)",
        Built,
        BUILT,
    ),
    (&[Values], r"data|stringData|binaryData|type", Built, BUILT),
    (&[Container], r"spec", Harmless, "only its removal deletes objects"),
    (&[Sync], r"spec\.(values\.instance\.)?(sync|kustomize)", Gap(Fix::Diff), "it decides what Flux applies"),
    (&[Sync], r"spec", Harmless, "it configures Flux's controllers"),
];

/// The account of a changed field, and its reason.
pub(super) fn of_field(role: Role, field: &str) -> (Account, &'static str) {
    static COMPILED: [OnceLock<Option<Regex>>; RULES.len()] = [const { OnceLock::new() }; RULES.len()];
    let found = RULES.iter().zip(&COMPILED).find(|((roles, pattern, ..), regex)| {
        let compile = || Regex::new(&format!(r"^(?:{pattern})(?:$|[.\[])")).ok();
        (roles.is_empty() || roles.contains(&role))
            && regex.get_or_init(compile).as_ref().is_some_and(|it| it.is_match(field))
    });
    found.map_or((Gap(fix_for(role, field)), "no rule covers this field"), |((.., account, reason), _)| {
        (*account, reason)
    })
}

/// Rendering settles what a chart and its values do, but not what the tool that installs it does.
pub(super) fn fix_for(role: Role, field: &str) -> Fix {
    let is_chart = [
        "spec.values",
        "spec.chart",
        "spec.postRenderers",
        "spec.templates",
        "spec.dependencies",
        "spec.ref",
        "spec.url",
    ];
    let is_chart = is_chart.iter().any(|prefix| field.starts_with(prefix));
    if is_chart && [Release, Dependency, Silent, Expanded].contains(&role) { Fix::Render } else { Fix::Diff }
}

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

#[cfg(test)]
mod tests;
