# Before these files replace lbstack's manifests, read "From manifests to the chart" in docs/install.md: Flux would prune the CRD.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lbstack-system
resources: [release.yaml]
configMapGenerator: [{name: lbstack-values, files: [values.yaml]}] # Each edit renames it, so Flux waits for the upgrade.
configurations: [references.yaml]
