apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: lbstack
  namespace: lbstack-system
spec:
  groups:
    - name: lbstack
      rules:
        # Each family is counted separately: a large IPv6 range would hide a full IPv4 range.
        - alert: LbstackPoolNearlyFull
          expr: >-
            max by (pool) (lbstack_allocator_ipv4_addresses_in_use_total / (lbstack_allocator_ipv4_addresses_total > 0)) >= 0.9
            or max by (pool) (lbstack_allocator_ipv6_addresses_in_use_total / (lbstack_allocator_ipv6_addresses_total > 0)) >= 0.9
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
          expr: max(lbstack_stack_condition{condition="Announced"}) == 0
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No node announces an address that a Service holds. The stack's condition Announced names it and the fix.
        - alert: LbstackServiceUnreachable
          expr: max by (reason) (lbstack_services_reachable{status="False"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "Services that are announced but fail their probes ({{ $labels.reason }}): {{ $value }}. `lbstack status` names them."
        - alert: LbstackDegraded
          expr: max by (reason, fix) (lbstack_stack_warning) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Traffic is at risk ({{ $labels.reason }}). `lbstack status` has the details. Fix: {{ $labels.fix }}."
        - alert: LbstackSlowFailover
          expr: max by (condition) (lbstack_stack_condition{condition=~"MembershipPartial|FastFailoverUnavailable"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Failover would be slow ({{ $labels.condition }}). `lbstack status` has the cause and the fix."
        - alert: LbstackStackStalled
          expr: max(lbstack_stack_condition{condition="Stalled"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The stack was refused, and the previous configuration stays active. `kubectl get lbs -A` shows the fix.
        # Only the leader reports pools and conditions, so the alerts above cannot fire without one.
        - alert: LbstackNoLeader
          expr: (sum(lbstack_operator_leading) or vector(0)) == 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No lbstack operator leads, or none is scraped. New Services get no address.
