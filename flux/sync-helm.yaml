# Applies the HelmRelease in infra/lb. This file belongs in the directory that you gave `flux bootstrap` as --path.
# `lb` is Ready only when the stack is. docs/start/flux.md shows how applications wait for it.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: lb
  namespace: flux-system
spec:
  interval: 30s # Also how often Flux checks the stack.
  retryInterval: 15s
  timeout: 6m # Keep it longer than the HelmRelease's timeout.
  path: ./infra/lb
  prune: true
  # A HelmRelease checks the stack only during an install or upgrade. Do not add `wait: true`: Flux would ignore this list.
  healthChecks:
    - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: lbstack, namespace: lbstack-system}
    - {apiVersion: lbstack.dev/v1alpha1, kind: LoadBalancerStack, name: lbstack, namespace: lbstack-system}
  # Flux applies no commit during a health check or Helm's wait, so the rest of this file ends both as soon as something has failed.
  healthCheckExprs:
    # The HelmRelease reports the result of a commit. It fails too if the values have no stack.
    - apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      inProgress: status.conditions.exists(c, c.type == 'Reconciling' && c.reason == 'Progressing')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
      failed: >-
        status.conditions.exists(c, c.type == 'Ready' && c.reason in ['InstallFailed', 'UpgradeFailed'])
        || has(status.inventory) && !status.inventory.entries.exists(e, e.id.endsWith('_LoadBalancerStack'))
    # Until Helm has applied a commit, the stack is that of the previous one. So it fails this check only if it has been Ready before.
    - apiVersion: lbstack.dev/v1alpha1
      kind: LoadBalancerStack
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') && status.conditions.all(c, c.type != 'Reconciling')
      failed: >-
        has(status.lastReadyGeneration) && status.lastReadyGeneration == metadata.generation
        && (status.conditions.exists(c, c.reason == 'ProgressDeadlineExceeded' || c.type == 'ObjectsValid')
        || status.conditions.exists(c, c.type == 'Ready' && c.status == 'False') && status.conditions.all(c, c.type != 'Reconciling'))
  patches:
    - target: {kind: HelmRelease, name: lbstack}
      patch: |
        apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: lbstack}
        spec:
          healthCheckExprs:
            - apiVersion: lbstack.dev/v1alpha1
              kind: LoadBalancerStack
              current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True') && status.conditions.all(c, c.type != 'Reconciling')
              failed: >-
                status.conditions.exists(c, c.reason == 'ProgressDeadlineExceeded')
                || status.conditions.exists(c, c.type == 'Ready' && c.status == 'False') && status.conditions.all(c, c.type != 'Reconciling')
  sourceRef: {kind: GitRepository, name: flux-system}
