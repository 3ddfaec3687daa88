# Applies the load balancer in infra/lb. Put this file into the directory that you gave `flux bootstrap` as --path.
# `lb` is Ready only when the stack is. docs/start/flux.md shows how applications wait for it.
# For a HelmRelease, use sync-helm.yaml instead.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: lb
  namespace: flux-system
spec:
  interval: 30s # Also how often Flux checks the stack.
  retryInterval: 15s
  timeout: 3m
  path: ./infra/lb
  prune: true
  wait: true
  # Flux applies no commit during a health check, so this ends the check as soon as the stack has failed.
  healthCheckExprs:
    - apiVersion: lbstack.dev/v1alpha1
      kind: LoadBalancerStack
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') && status.conditions.all(c, c.type != 'Reconciling')
      failed: >-
        status.conditions.exists(c, c.reason == 'ProgressDeadlineExceeded' || c.type == 'ObjectsValid')
        || status.conditions.exists(c, c.type == 'Ready' && c.status == 'False') && status.conditions.all(c, c.type != 'Reconciling')
  sourceRef: {kind: GitRepository, name: flux-system}
