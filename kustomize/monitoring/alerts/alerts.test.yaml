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
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="single"}', values: 1x20}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="single"}', values: 1x20}
      - {series: 'lbstack_allocator_ipv6_addresses_total{pool="single"}', values: 1x20}
      - {series: 'lbstack_allocator_ipv6_addresses_in_use_total{pool="single"}', values: 1x20}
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
      # A series that disappears may be a change of leader, so the alert stays for two more minutes.
      - {eval_time: 9m, alertname: LbstackStackStalled, exp_alerts: []}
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
  - name: a Service that fails its probes fires, also through a pause of the probes, and one that cannot be probed does not
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="UnreachableService", object="web/shop", reason="Refused"}', values: 1x5 stale 1x3 stale}
      - {series: 'lbstack_services_reachable{status="Unknown", reason="NotTCP"}', values: 1x15}
    alert_rule_test:
      - eval_time: 4m
        alertname: LbstackServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, service: web/shop, reason: Refused}
            exp_annotations: {summary: "Service web/shop is announced but does not answer (Refused). `lbstack why` has the cause and the fix."}
      - eval_time: 6m
        alertname: LbstackServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, service: web/shop, reason: Refused}
            exp_annotations: {summary: "Service web/shop is announced but does not answer (Refused). `lbstack why` has the cause and the fix."}
      - eval_time: 8m
        alertname: LbstackServiceUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, service: web/shop, reason: Refused}
            exp_annotations: {summary: "Service web/shop is announced but does not answer (Refused). `lbstack why` has the cause and the fix."}
      - {eval_time: 13m, alertname: LbstackServiceUnreachable, exp_alerts: []}
  - name: a new application that is ready within two minutes fires nothing
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="WaitingService", object="web/new", reason="NoEndpoints"}', values: 1 1 stale}
    alert_rule_test:
      - {eval_time: 3m, alertname: LbstackServiceWaiting, exp_alerts: []}
      - {eval_time: 4m, alertname: LbstackServiceWaiting, exp_alerts: []}
  - name: alerts fire and stay while the leader changes every three minutes
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="WaitingService", object="web/ingress", reason="NoEndpoints", pod="one", service="scraped"}', values: 1 1 stale _ _ _ 1 1 stale}
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="full", pod="one"}', values: 4 4 stale _ _ _ 4 4 stale}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="full", pod="one"}', values: 4 4 stale _ _ _ 4 4 stale}
      - {series: 'lbstack_stack_condition{condition="Announced", pod="one"}', values: 0 0 stale _ _ _ 0 0 stale}
      - {series: 'lbstack_stack_condition{condition="Stalled", pod="one"}', values: 1 1 stale _ _ _ 1 1 stale}
      - {series: 'lbstack_operator_leading{pod="one"}', values: 1 1 0 0 0 0 1 1 0}
      - {series: 'lbstack_problem{kind="WaitingService", object="web/ingress", reason="NoEndpoints", pod="two", service="scraped"}', values: _ _ _ 1 1 stale _ _ _ 1 1 stale}
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="full", pod="two"}', values: _ _ _ 4 4 stale _ _ _ 4 4 stale}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="full", pod="two"}', values: _ _ _ 4 4 stale _ _ _ 4 4 stale}
      - {series: 'lbstack_stack_condition{condition="Announced", pod="two"}', values: _ _ _ 0 0 stale _ _ _ 0 0 stale}
      - {series: 'lbstack_stack_condition{condition="Stalled", pod="two"}', values: _ _ _ 1 1 stale _ _ _ 1 1 stale}
      - {series: 'lbstack_operator_leading{pod="two"}', values: 0 0 0 1 1 0 0 0 0 1 1 0}
    alert_rule_test:
      - eval_time: 11m
        alertname: LbstackServiceWaiting
        exp_alerts:
          - exp_labels: {severity: warning, service: web/ingress}
            exp_annotations: {summary: "Service web/ingress lacks an address or is not announced. `lbstack why` has the cause and the fix."}
      - eval_time: 11m
        alertname: LbstackPoolNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, pool: full}
            exp_annotations: {summary: "Pool full is 100% full. Add addresses to it."}
      - eval_time: 11m
        alertname: LbstackAddressNotAnnounced
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No node announces an address that a Service holds. The stack's condition Announced names it and the fix."}
      - eval_time: 11m
        alertname: LbstackStackStalled
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "The stack was refused, and the previous configuration stays active. `kubectl get lbs -A` shows the fix."}
      - {eval_time: 11m, alertname: LbstackLeaderFlapping, exp_alerts: []}
      - eval_time: 13m
        alertname: LbstackLeaderFlapping
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "The lbstack operator keeps losing its Lease. Check the latency of the API server."}
  - name: each problem of a node fires one alert, which names that node and not the operator's
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="Node", object="c", reason="NodeDown", node="a"}', values: 1x6}
      - {series: 'lbstack_problem{kind="Node", object="b", reason="SpeakersNotReady", node="a"}', values: 1x6}
      - {series: 'lbstack_stack_warning{reason="NodeDown", fix="repair it", node="a"}', values: 1x6}
    alert_rule_test:
      - eval_time: 5m
        alertname: LbstackDegraded
        exp_alerts:
          - exp_labels: {severity: warning, node: c, reason: NodeDown, fix: repair it}
            exp_annotations: {summary: "Traffic is at risk (NodeDown on node c). `lbstack status` has the details. Fix: repair it."}
      - eval_time: 5m
        alertname: LbstackNodeProblem
        exp_alerts:
          - exp_labels: {severity: warning, node: b}
            exp_annotations: {summary: "The speaker of node b has a problem. `lbstack status` has the details."}
  - name: other conditions fire later, a suspended stack is a notice, and a long rollout fires nothing
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="Stack", object="Ready", reason="NoStack"}', values: 1x20}
      - {series: 'lbstack_problem{kind="Stack", object="Suspended", reason="Suspended"}', values: 1x60}
      - {series: 'lbstack_problem{kind="Stack", object="Ready", reason="Progressing"}', values: 1x40 stale}
    alert_rule_test:
      - eval_time: 15m
        alertname: LbstackStackProblem
        exp_alerts:
          - exp_labels: {severity: warning, condition: Ready}
            exp_annotations: {summary: "The stack's condition Ready reports a problem. `lbstack status` has the details."}
      - {eval_time: 40m, alertname: LbstackStackNotice, exp_alerts: []}
      - eval_time: 60m
        alertname: LbstackStackNotice
        exp_alerts:
          - exp_labels: {severity: info, condition: Suspended}
            exp_annotations: {summary: "The stack's condition Suspended has reported a temporary state for an hour. `lbstack status` has the details."}
  - name: a pool whose other addresses are blocked is full
    interval: 1m
    input_series:
      - {series: 'lbstack_allocator_ipv4_addresses_total{pool="lan"}', values: 10x10}
      - {series: 'lbstack_allocator_ipv4_addresses_in_use_total{pool="lan"}', values: 7x10}
      - {series: 'lbstack_problem{kind="Pool", object="lan", reason="PoolExhausted"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: LbstackPoolNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, pool: lan}
            exp_annotations: {summary: Pool lan is 100% full. Add addresses to it.}
  - name: a change of reason ends no alert
    interval: 1m
    input_series:
      - {series: 'lbstack_problem{kind="WaitingService", object="web/shop", reason="NoEndpoints"}', values: 1x19 stale}
      - {series: 'lbstack_problem{kind="WaitingService", object="web/shop", reason="NoSession"}', values: _x20 1x5}
      - {series: 'lbstack_problem{kind="Node", object="b", reason="SpeakersNotReady"}', values: 1x19 stale}
      - {series: 'lbstack_problem{kind="Node", object="b", reason="KernelAnswers"}', values: _x20 1x5}
      - {series: 'lbstack_problem{kind="Stack", object="Ready", reason="NoStack"}', values: 1x19 stale}
      - {series: 'lbstack_problem{kind="Stack", object="Ready", reason="SpeakersNotReady"}', values: _x20 1x5}
    alert_rule_test:
      - eval_time: 23m
        alertname: LbstackServiceWaiting
        exp_alerts:
          - exp_labels: {severity: warning, service: web/shop}
            exp_annotations: {summary: "Service web/shop lacks an address or is not announced. `lbstack why` has the cause and the fix."}
      - eval_time: 23m
        alertname: LbstackNodeProblem
        exp_alerts:
          - exp_labels: {severity: warning, node: b}
            exp_annotations: {summary: "The speaker of node b has a problem. `lbstack status` has the details."}
      - eval_time: 23m
        alertname: LbstackStackProblem
        exp_alerts:
          - exp_labels: {severity: warning, condition: Ready}
            exp_annotations: {summary: "The stack's condition Ready reports a problem. `lbstack status` has the details."}
