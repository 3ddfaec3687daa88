# The Kustomization `lb-settled` only waits, so it applies nothing.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: []
