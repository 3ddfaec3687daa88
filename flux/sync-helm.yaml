# sync.yaml for a HelmRelease in infra/lb. A HelmRelease checks the stack only during an install or upgrade, so `lb` checks both.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: platform
  namespace: flux-system
spec:
  interval: 1m
  url: https://git.example.com/platform.git
  ref: {branch: main}
---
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
  healthChecks: # Do not add `wait: true`: Flux would ignore this list.
    - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: lbstack, namespace: lbstack-system}
    - {apiVersion: lbstack.dev/v1alpha1, kind: LoadBalancerStack, name: lbstack, namespace: lbstack-system}
  sourceRef: {kind: GitRepository, name: platform}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: apps
  namespace: flux-system
spec:
  dependsOn: [{name: lb}]
  interval: 10m
  path: ./apps
  prune: true
  wait: true
  sourceRef: {kind: GitRepository, name: platform}
