//! Decides whether a Helm value can reach a `LoadBalancer` Service, without the chart.
//!
//! A chart builds a Service from the values that describe it, from the switches above those, and from the names, labels
//! and ports that the Service shares with other objects. The keys for these use the same few words in all charts, but a
//! switch can have any name, so it is recognized by its value.

use gitops::yaml::field::items;
use serde_json::Value;

/// Words of the keys that describe, name or select a Service, at any depth.
const SERVICE_WORDS: &str = "service services svc lb balancer loadbalancer vip expose exposed exposure fullname family families \
    dual dualstack";
/// The same near the top of the values. Further down, these words belong to the application's own settings.
const TOP_WORDS: &str = "override namespace labels tags ports listeners tcp udp external";
/// Words of the switches that choose which objects a chart makes.
const SWITCH_WORDS: &str = "enabled enable disabled disable create install use mode kind type architecture name suffix prefix \
    port protocol network ip ips address ipv4 ipv6";
/// Words of the keys that turn a controller of Gateways or Ingresses on, or select what it serves.
const CONTROLLER_WORDS: &str = "gateway gateways ingress class provider providers watch deploy envoy replacement crds";
/// Kinds whose names begin with "service".
const OTHER_KINDS: [&str; 4] = ["serviceAccount", "ServiceAccount", "serviceMonitor", "ServiceMonitor"];

/// Whether `field` is `parent` or lies below it.
pub(super) fn is_within(field: &str, parent: &str) -> bool {
    field.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Whether the value at `path` can change a Service of its chart. `blocks` are the paths of the values that are known to
/// describe one; if there are none, any section may have it.
pub(super) fn may_reach_service(path: &str, blocks: &[&str]) -> bool {
    // Below a list, a word such as "service" is a reference, as in the rules of an Ingress.
    let keys: Vec<_> = path.split('[').next().unwrap_or_default().split('.').collect();
    let (parent, leaf) = path.rsplit_once('.').unwrap_or(("", path));
    let is_above_service = ["", "global"].contains(&parent)
        || blocks.iter().any(|block| is_within(block, parent))
        || (blocks.is_empty() && keys.len() <= 2);
    blocks.iter().any(|block| is_within(path, block) || is_within(block, path))
        || keys.iter().any(|key| has_word(key, SERVICE_WORDS))
        || keys.iter().take(2).any(|key| has_word(key, TOP_WORDS)) && (keys.len() <= 3 || has_word(leaf, SWITCH_WORDS))
        || (has_word(leaf, SWITCH_WORDS) && (is_above_service || has_word(parent, "gateway gateways")))
        || is_controller_switch(path)
        || may_reach_subchart_service(path, blocks)
}

/// A section that holds a Service or `global` may be a subchart, whose keys count like those at the top of the values.
fn may_reach_subchart_service(path: &str, blocks: &[&str]) -> bool {
    let Some((section, rest)) = path.split_once('.') else { return false };
    let inner: Vec<_> = blocks.iter().filter_map(|block| block.strip_prefix(section)?.strip_prefix('.')).collect();
    (!inner.is_empty() || rest.split('.').any(|key| key == "global")) && may_reach_service(rest, &inner)
}

/// Whether the value at `path` can rename the pods of its chart, move them, or replace them by others.
pub(super) fn may_rename_pods(path: &str) -> bool {
    let (parent, leaf) = path.rsplit_once('.').unwrap_or(("", path));
    let is_near_top = !parent.contains(['.', '[']);
    !has_word(parent, "image env annotations")
        && (has_word(leaf, "override fullname")
            || (is_near_top && (leaf == "namespace" || has_word(leaf, SWITCH_WORDS))))
}

/// Whether the value at `path` can set a port of the chart's pods or Services. Deep in the values, a plain `port` is
/// usually that of another server, but a list of ports or of servers is the chart's own.
pub(super) fn may_set_own_port(path: &str) -> bool {
    let (parent, leaf) = path.rsplit_once('.').unwrap_or(("", path));
    let is_near_top = !parent.contains('.');
    ["containerPort", "targetPort"].iter().any(|key| path.contains(key))
        || (is_near_top && has_word(leaf, "port ports"))
        || (has_word(parent, "ports") && (is_near_top || has_word(leaf, "port name protocol")))
}

/// Whether the value at `path` can change the Services that the chart's controller makes for other objects.
pub(super) fn may_reach_controller(path: &str) -> bool {
    let (top, leaf) = (path.split('.').next().unwrap_or_default(), path.rsplit('.').next().unwrap_or_default());
    has_word(top, CONTROLLER_WORDS) && !path.contains('.')
        || has_word(path, CONTROLLER_WORDS)
            && (has_word(path, TOP_WORDS) || has_word(leaf, SWITCH_WORDS) || has_word(path, "watch"))
        || has_word(path, SERVICE_WORDS)
        || has_word(top, "enabled override namespace revision")
}

/// Whether an edit sets, changes or removes a boolean, or sets a number to zero.
pub(super) fn is_switch(field: &str, [old, new]: &[Value; 2]) -> bool {
    // A chart passes these texts on without reading them.
    let reads_text = !has_word(field, "env annotations labels");
    let is_text =
        |value: &Value, word: &str| reads_text && value.as_str().is_some_and(|it| it.eq_ignore_ascii_case(word));
    let is_boolean = |value: &Value| value.is_boolean() || is_text(value, "true") || is_text(value, "false");
    let is_zero = |value: &Value| value.as_f64() == Some(0.0) || is_text(value, "0");
    contains(old, &is_boolean) || contains(new, &is_boolean) || contains(new, &is_zero)
}

fn contains(value: &Value, is_wanted: &dyn Fn(&Value) -> bool) -> bool {
    let fields = value.as_object().into_iter().flat_map(|map| map.values());
    is_wanted(value) || fields.chain(items(value)).any(|inner| contains(inner, is_wanted))
}

/// Whether `path` turns on a controller that a chart with another purpose can bring along, as Cilium's does.
pub(super) fn is_controller_switch(path: &str) -> bool {
    ["ingresscontroller.enabled", "ingressgateway.enabled", "ingressgateways.enabled"]
        .iter()
        .any(|it| path.to_lowercase().ends_with(it))
}

/// Whether a key such as `externalIPs` or `load_balancer` has one of the `words`.
fn has_word(key: &str, words: &str) -> bool {
    let key = OTHER_KINDS.iter().fold(key.to_owned(), |key, kind| key.replace(kind, ""));
    let mut spaced = String::new();
    for (letter, previous) in key.chars().zip([' '].into_iter().chain(key.chars())) {
        spaced.extend((letter.is_uppercase() && previous.is_lowercase()).then_some(' '));
        spaced.push(letter.to_ascii_lowercase());
    }
    spaced.split(|it: char| !it.is_alphanumeric()).any(|word| words.split(' ').any(|wanted| wanted == word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_about_services_names_ports_and_switches_reach_a_service() {
        let reaching = "controller.proxy.nodePort controller.enabled controller controller.hostNetwork fullnameOverride \
            global.nameOverride commonLabels.team serviceDhcp.enabled dualStack.enabled ports.web.port tcp.22 \
            ports.web.expose.default ports.web.http3.enabled architecture providers.kubernetesGateway.enabled";
        let others = "records[3] dnsmasq.customDnsEntries[0] controller.replicaCount controller.config.gzip logs.general.level \
            metrics.serviceMonitor.enabled ingress.main.hosts[0].paths[0].service.port ports.web.transport.timeouts.read \
            config.smtp.port additionalArguments[1]";
        for (paths, expected) in [(reaching, true), (others, false)] {
            paths
                .split(' ')
                .for_each(|path| assert_eq!(may_reach_service(path, &["controller.proxy"]), expected, "{path}"));
        }
    }
}
