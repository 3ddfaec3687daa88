# Before these files replace lbstack's manifests, read "From manifests to the chart" in docs/install.md: Flux would prune the CRD.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lbstack-system
resources: [release.yaml]
# Each edit renames the ConfigMap and so changes the HelmRelease: Flux then waits for the upgrade before it reports Ready.
configMapGenerator: [{name: lbstack-values, files: [values.yaml]}]
configurations: [references.yaml]
