# Applies the load balancer in infra/lb. Put this file into the directory that you gave `flux bootstrap` as --path.
# `lb` is Ready only when the stack is. docs/start/flux.md shows how applications wait for it.
# For a HelmRelease, use sync-helm.yaml instead.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: lb
  namespace: flux-system
spec:
  interval: 1m # Also how often Flux checks the stack.
  retryInterval: 1m
  timeout: 3m
  path: ./infra/lb
  prune: true
  wait: true
  sourceRef: {kind: GitRepository, name: flux-system}
