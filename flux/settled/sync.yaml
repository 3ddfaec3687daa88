# `lb-settled` is Ready at a commit once Flux has finished that commit for the load balancer, even if it has failed.
# Applications depend on it, so they neither overtake their pools nor wait for a repair.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: lb-settled, namespace: flux-system}
spec:
  interval: 1h
  retryInterval: 15s
  timeout: 7m # Keep it longer than the timeouts of what it checks.
  path: ./infra/lb/settled
  prune: false
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: lb, readyExpr: has(dep.status.lastAppliedRevision)}]
  healthChecks:
    - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: lb, namespace: flux-system}
  healthCheckExprs:
    - apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      current: status.conditions.exists(c, c.type == 'Ready' && c.status != 'Unknown' && c.reason != 'HealthCheckCanceled')
