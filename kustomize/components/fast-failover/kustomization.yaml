# The permissions that `spec.fastFailover.pods` needs, and the policies that limit them. List this directory under
# `components:` in the kustomization that has ../../base under `resources:`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - policy.yaml
  - rbac.yaml
