apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: lb, namespace: flux-system}
spec:
  interval: 10m
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./lb
  postBuild:
    substituteFrom: [{kind: ConfigMap, name: settings}]
