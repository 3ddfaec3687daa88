# The CRD and the operator, straight from the registry. Put this file beside sync.yaml, add `dependsOn: [{name: lbstack}]` to the
# Kustomization `lb` there, and keep only stack.yaml in infra/lb.
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: lbstack
  namespace: flux-system
spec:
  interval: 1h
  url: oci://registry.example.com/manifests/lbstack
  ref: {tag: 0.3.0}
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
  sourceRef: {kind: OCIRepository, name: lbstack}
