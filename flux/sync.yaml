# Once per cluster: your repository, the load balancer in infra/lb, and the applications that need it. With `wait: true`, `lb` is
# Ready only when the stack is, and `apps` waits for that. For a HelmRelease, use sync-helm.yaml instead.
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
  wait: true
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
