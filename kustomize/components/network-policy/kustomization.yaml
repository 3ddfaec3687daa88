# A NetworkPolicy for the operator. List this directory under `components:` in the kustomization that has ../../base
# under `resources:`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - network-policy.yaml
