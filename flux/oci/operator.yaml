# The CRD and the operator, straight from the registry. Put this file beside sync.yaml, add `dependsOn: [{name: lbstack}]` to the
# Kustomization `lb` there, and keep only stack.yaml in infra/lb.
# For a registry with a login, enable the two commented lines, and create their Secret in flux-system and in lbstack-system.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: lbstack
  namespace: flux-system
spec:
  interval: 1h
  url: oci://registry.example.com/manifests/lbstack
  ref: {tag: 0.10.0}
  # secretRef: {name: registry-login}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: lbstack
  namespace: flux-system
spec:
  interval: 10m
  retryInterval: 1m
  timeout: 3m
  path: ./base # Or ./overlays/all-crds, ./overlays/monitoring, ./overlays/openshift.
  prune: true
  wait: true
  # patches: [{target: {kind: Deployment}, patch: '- {op: add, path: /spec/template/spec/imagePullSecrets, value: [{name: registry-login}]}'}]
  sourceRef: {kind: OCIRepository, name: lbstack}
