apiVersion: v1
kind: Namespace
metadata:
  name: metallb-system
  annotations: {kustomize.toolkit.fluxcd.io/prune: disabled} # Its ledger records each Service's address.
  labels: {pod-security.kubernetes.io/enforce: privileged} # Speakers use the host network.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: metallb-helm-chart-value-overrides
  namespace: metallb-system
  labels: {reconcile.fluxcd.io/watch: Enabled} # Flux applies an edit at once.
data:
  values.yaml: |
    stack: {metallbObjects: true}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: metallb, namespace: metallb-system}
spec:
  chart: {spec: {chart: lbstack, version: 0.10.0, sourceRef: {kind: HelmRepository, name: metallb, namespace: flux-system}}}
  interval: 15m
  timeout: 5m
  releaseName: metallb
  # The Kustomizations check the stack. If Helm did too, a bad object would fail an upgrade that nothing repeats.
  install: {disableWait: true}
  upgrade: {disableWait: true}
  valuesFrom: [{kind: ConfigMap, name: metallb-helm-chart-value-overrides, valuesKey: values.yaml}]
