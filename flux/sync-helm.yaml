# Applies the HelmRelease in infra/lb. This file belongs in the directory that you gave `flux bootstrap` as --path.
# `lb` is Ready only when the stack is. docs/start/flux.md shows how applications wait for it.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: lb
  namespace: flux-system
spec:
  interval: 1m # Also how often Flux checks the stack.
  retryInterval: 1m
  timeout: 6m # Keep it longer than the HelmRelease's timeout.
  path: ./infra/lb
  prune: true
  # A HelmRelease checks the stack only during an install or upgrade. Do not add `wait: true`: Flux would ignore this list.
  healthChecks:
    - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: lbstack, namespace: lbstack-system}
    - {apiVersion: lbstack.dev/v1alpha1, kind: LoadBalancerStack, name: lbstack, namespace: lbstack-system}
  sourceRef: {kind: GitRepository, name: flux-system}
