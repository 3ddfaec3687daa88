apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lbstack-system
resources: [stack.yaml]
configMapGenerator:
  - name: pools
    files: [values.yaml=pools.yaml]
    options: {disableNameSuffixHash: true}
