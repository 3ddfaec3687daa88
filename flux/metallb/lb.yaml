# Put this file into the directory that you gave `flux bootstrap` as --path. docs/start/metallb-objects.md explains it.
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: metallb, namespace: flux-system}
spec:
  interval: 15m
  type: oci
  url: oci://registry.example.com/charts
  # secretRef: {name: registry-login}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: metallb--metallb-system, namespace: flux-system}
spec:
  interval: 30s # Also how often Flux checks the stack.
  path: ./metallb-system
  prune: true
  timeout: 2m
  sourceRef: {kind: GitRepository, name: flux-system}
  healthChecks:
    - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: metallb, namespace: metallb-system}
    - {apiVersion: lbstack.dev/v1alpha1, kind: LoadBalancerStack, name: lbstack, namespace: metallb-system}
  # Flux applies no commit during a health check, so these end the check as soon as something has failed.
  healthCheckExprs:
    - apiVersion: lbstack.dev/v1alpha1
      kind: LoadBalancerStack
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') && status.conditions.all(c, c.type != 'Reconciling')
      failed: >-
        status.conditions.exists(c, c.reason == 'ProgressDeadlineExceeded' || c.type == 'ObjectsValid')
        || status.conditions.exists(c, c.type == 'Ready' && c.status == 'False') && status.conditions.all(c, c.type != 'Reconciling')
    - apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
      failed: status.conditions.exists(c, c.type == 'Ready' && c.reason in ['InstallFailed', 'UpgradeFailed'])
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: config--metallb-system, namespace: flux-system}
spec:
  interval: 30s
  # A bad object fails both Kustomizations. Without `readyExpr`, Flux would never apply its repair.
  dependsOn: [{name: metallb--metallb-system, readyExpr: has(dep.status.lastAppliedRevision)}]
  path: ./metallb-config
  prune: true
  timeout: 2m
  sourceRef: {kind: GitRepository, name: flux-system}
  # MetalLB's objects have no conditions, so the stack reports for them.
  healthChecks:
    - {apiVersion: lbstack.dev/v1alpha1, kind: LoadBalancerStack, name: lbstack, namespace: metallb-system}
  healthCheckExprs:
    - apiVersion: lbstack.dev/v1alpha1
      kind: LoadBalancerStack
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') && status.conditions.all(c, c.type != 'Reconciling')
      failed: >-
        status.conditions.exists(c, c.reason == 'ProgressDeadlineExceeded' || c.type == 'ObjectsValid')
        || status.conditions.exists(c, c.type == 'Ready' && c.status == 'False') && status.conditions.all(c, c.type != 'Reconciling')
---
# `lb-settled` is Ready at a commit once Flux has finished that commit for the load balancer, even if it has failed.
# Applications depend on it, so they neither overtake their pools nor wait for a repair.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: lb-settled, namespace: flux-system}
spec:
  interval: 1h
  retryInterval: 15s
  timeout: 7m # Keep it longer than the timeouts of what it checks.
  path: ./lb-settled
  prune: false
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: config--metallb-system, readyExpr: has(dep.status.lastAppliedRevision)}]
  healthChecks:
    - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: metallb--metallb-system, namespace: flux-system}
    - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: config--metallb-system, namespace: flux-system}
  healthCheckExprs:
    - apiVersion: kustomize.toolkit.fluxcd.io/v1
      kind: Kustomization
      current: status.conditions.exists(c, c.type == 'Ready' && c.status != 'Unknown' && c.reason != 'HealthCheckCanceled')
