# Everything except the CRDs. Use ../base instead of this directory.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs: {app.kubernetes.io/name: lbstack}
resources:
  - namespace.yaml
  - operator-rbac.yaml
  - operator-policy.yaml
  - derived-policy.yaml
  - metallb-policy.yaml
  - speaker-rbac.yaml
  - speaker-policy.yaml
  - operator.yaml
