# Unit tests for `promtool test rules`. .ci/installers writes rules.yaml from the spec of alerts.yaml.
rule_files: [rules.yaml]
tests:
  - name: a pool is nearly full when one of its families is
    interval: 1m
    input_series:
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="dual"}', values: 10x20}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="dual"}', values: 9x20}
      - {series: 'lbstack_allocator_ipv6_addresses_total{pool="dual"}', values: 4096x20}
      - {series: 'lbstack_allocator_ipv6_addresses_in_use_total{pool="dual"}', values: 9x20}
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="roomy"}', values: 10x20}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="roomy"}', values: 8x20}
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="removed"}', values: 0x20}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="removed"}', values: 1x20}
    alert_rule_test:
      - {eval_time: 5m, alertname: LbstackPoolNearlyFull, exp_alerts: []}
      - eval_time: 11m
        alertname: LbstackPoolNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, pool: dual}
            exp_annotations: {summary: Pool dual is 90% full. Add addresses to it.}
  - name: a session that stays down fires, and a short reconnect does not
    interval: 1m
    input_series:
      - {series: 'lbstack_bgp_session_up{node="a", name="tor"}', values: 1 0x10}
      - {series: 'lbstack_bgp_session_up{node="b", name="tor"}', values: 1 1 1 0 1x10}
    alert_rule_test:
      - eval_time: 3m
        alertname: LbstackSessionDown
        exp_alerts:
          - exp_labels: {severity: warning, node: a, name: tor}
            exp_annotations:
              summary: The BGP session from node a to tor is down. The node's Speaker status has the last error.
  - name: the stack's conditions fire and resolve
    interval: 1m
    input_series:
      - {series: 'lbstack_stack_condition{condition="Announced"}', values: 0x6 1x5}
      - {series: 'lbstack_stack_condition{condition="Stalled"}', values: 1x6 stale}
    alert_rule_test:
      - eval_time: 6m
        alertname: LbstackAddressNotAnnounced
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No node announces an address that a Service holds. The stack's condition Announced names it and the fix.
      - eval_time: 6m
        alertname: LbstackStackStalled
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The stack was refused, and the previous configuration stays active. `kubectl get lbs -A` shows the fix.
      - {eval_time: 8m, alertname: LbstackAddressNotAnnounced, exp_alerts: []}
      - {eval_time: 8m, alertname: LbstackStackStalled, exp_alerts: []}
  - name: a warning that stays fires with its fix, and a short one does not
    interval: 1m
    input_series:
      - {series: 'lbstack_stack_warning{reason="BFDDown", fix="enable BFD"}', values: 1x10}
      - {series: 'lbstack_stack_warning{reason="NoSession", fix="check the router"}', values: _ _ _ _ 1x10}
      - {series: 'lbstack_stack_condition{condition="MembershipPartial"}', values: 1x10}
    alert_rule_test:
      - eval_time: 6m
        alertname: LbstackDegraded
        exp_alerts:
          - exp_labels: {severity: warning, reason: BFDDown, fix: enable BFD}
            exp_annotations: {summary: "Traffic is at risk (BFDDown). `lbstack status` has the details. Fix: enable BFD."}
      - eval_time: 6m
        alertname: LbstackSlowFailover
        exp_alerts:
          - exp_labels: {severity: warning, condition: MembershipPartial}
            exp_annotations:
              summary: Failover would be slow (MembershipPartial). `lbstack status` has the cause and the fix.
  - name: operators that disappear leave no leader
    interval: 1m
    input_series:
      - {series: 'lbstack_operator_leading{pod="one"}', values: 1x6 stale}
      - {series: 'lbstack_operator_leading{pod="two"}', values: 0x6 stale}
    alert_rule_test:
      - {eval_time: 6m, alertname: LbstackNoLeader, exp_alerts: []}
      - eval_time: 13m
        alertname: LbstackNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No lbstack operator leads, or none is scraped. New Services get no address."}
  - name: Services that fail their probes fire, and those that cannot be probed do not
    interval: 1m
    input_series:
      - {series: 'lbstack_services_reachable{status="False", reason="Refused"}', values: 2x5}
      - {series: 'lbstack_services_reachable{status="False", reason="NoAnswer"}', values: 0x5}
      - {series: 'lbstack_services_reachable{status="Unknown", reason="NotTCP"}', values: 1x5}
    alert_rule_test:
      - eval_time: 3m
        alertname: LbstackServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, reason: Refused}
            exp_annotations:
              summary: "Services that are announced but fail their probes (Refused): 2. `lbstack status` names them."
