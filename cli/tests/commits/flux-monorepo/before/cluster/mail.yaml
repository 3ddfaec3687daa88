apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: mail, namespace: flux-system}
spec:
  interval: 10m
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./apps/mail
  commonMetadata:
    labels: {exposed: mail}
  postBuild:
    substitute: {SMTP_IP: 198.51.100.1}
    substituteFrom: [{kind: ConfigMap, name: settings}]
