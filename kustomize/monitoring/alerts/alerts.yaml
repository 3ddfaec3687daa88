apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  groups:
    - name: lbstack
      # Only the leader reports pools, conditions and problems. The rules look back in time, so that a change of leader or
      # a pause of the probes neither ends an alert nor restarts its `for`. A change of a label does both, so only
      # LbstackServiceUnreachable and LbstackDegraded have `reason`, on which existing silences rely.
      rules:
        # Each family is counted separately: a large IPv6 range would hide a full IPv4 range.
        # As in lbstack_problem, a pool with one address of a family is meant to be full.
        - alert: LbstackPoolNearlyFull
          expr: >-
            max by (pool) (last_over_time(lbstack_allocator_ipv4_addresses_in_use_total[2m])
            / (last_over_time(lbstack_allocator_ipv4_addresses_total[2m]) > 1)) >= 0.9
            or max by (pool) (last_over_time(lbstack_allocator_ipv6_addresses_in_use_total[2m])
            / (last_over_time(lbstack_allocator_ipv6_addresses_total[2m]) > 1)) >= 0.9
            or max by (pool) (label_replace(max_over_time(lbstack_problem{kind="Pool"}[2m]), "pool", "$1", "object", "(.*)") > bool 0)
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Pool {{ $labels.pool }} is {{ $value | humanizePercentage }} full. Add addresses to it."
        - alert: LbstackSessionDown
          expr: max by (node, name) (lbstack_bgp_session_up) == 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "The BGP session from node {{ $labels.node }} to {{ $labels.name }} is down. The node's Speaker status has the last error."
        - alert: LbstackAddressNotAnnounced
          expr: last_over_time(max(lbstack_stack_condition{condition="Announced"})[2m:15s]) == 0
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No node announces an address that a Service holds. The stack's condition Announced names it and the fix.
        - alert: LbstackServiceWaiting
          expr: >-
            max by (service) (label_replace(
            max_over_time(lbstack_problem{kind="WaitingService"}[2m]),
            "service", "$1", "object", "(.*)"))
          for: 4m
          labels: {severity: warning}
          annotations:
            summary: "Service {{ $labels.service }} lacks an address or is not announced. `lbstack why` has the cause and the fix."
        - alert: LbstackServiceUnreachable
          expr: >-
            max by (service, reason) (label_replace(
            max_over_time(lbstack_problem{kind="UnreachableService"}[2m]),
            "service", "$1", "object", "(.*)"))
          for: 4m
          labels: {severity: warning}
          annotations:
            summary: "Service {{ $labels.service }} is announced but does not answer ({{ $labels.reason }}). `lbstack why` has the cause and the fix."
        # One alert for each node that a warning names, or else one for the warning. An upgrade may reword a fix; topk picks one.
        - alert: LbstackDegraded
          expr: >-
            max by (node, reason) (label_replace(
            max_over_time(lbstack_problem{kind="Node"}[2m]),
            "node", "$1", "object", "(.*)"))
            * on (reason) group_left (fix) topk by (reason) (1, max by (reason, fix) (max_over_time(lbstack_stack_warning[2m])) == 1)
            or on (reason) max by (reason, fix) (max_over_time(lbstack_stack_warning[2m])) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Traffic is at risk ({{ $labels.reason }}{{ with $labels.node }} on node {{ . }}{{ end }}). `lbstack status` has the details. Fix: {{ $labels.fix }}."
        - alert: LbstackNodeProblem
          expr: >-
            max by (node) (label_replace(
            max_over_time(lbstack_problem{kind="Node"}[2m]),
            "node", "$1", "object", "(.*)")
            unless on (reason) max_over_time(lbstack_stack_warning[2m]) == 1)
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The speaker of node {{ $labels.node }} has a problem. `lbstack status` has the details."
        - alert: LbstackSlowFailover
          expr: max by (condition) (last_over_time(lbstack_stack_condition{condition=~"MembershipPartial|FastFailoverUnavailable"}[2m])) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Failover would be slow ({{ $labels.condition }}). `lbstack status` has the cause and the fix."
        - alert: LbstackStackStalled
          expr: max(last_over_time(lbstack_stack_condition{condition="Stalled"}[2m])) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The stack was refused, and the previous configuration stays active. `kubectl get lbs -A` shows the fix.
        # Every condition that no other alert reads.
        - alert: LbstackStackProblem
          expr: >-
            max by (condition) (label_replace(
            max_over_time(lbstack_problem{kind="Stack", reason!="Progressing",
            object!~"Announced|Degraded|MembershipPartial|FastFailoverUnavailable|Draining|Suspended|NotYetSupported"}[2m]),
            "condition", "$1", "object", "(.*)"))
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: "The stack's condition {{ $labels.condition }} reports a problem. `lbstack status` has the details."
        # These states are intended, but not meant to last.
        - alert: LbstackStackNotice
          expr: >-
            max by (condition) (label_replace(
            max_over_time(lbstack_problem{kind="Stack", object=~"Draining|Suspended|NotYetSupported"}[2m])
            or max_over_time(lbstack_problem{kind="Stack", reason="Progressing"}[2m]),
            "condition", "$1", "object", "(.*)"))
          for: 60m
          labels: {severity: info}
          annotations:
            summary: "The stack's condition {{ $labels.condition }} has reported a temporary state for an hour. `lbstack status` has the details."
        - alert: LbstackNoLeader
          expr: (sum(lbstack_operator_leading) or vector(0)) == 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No lbstack operator leads, or none is scraped. New Services get no address.
        # Each gap may be too short for LbstackNoLeader.
        - alert: LbstackLeaderFlapping
          expr: >-
            sum(resets(lbstack_operator_leading[30m])) >= 3
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "The lbstack operator keeps losing its Lease. Check the latency of the API server."
