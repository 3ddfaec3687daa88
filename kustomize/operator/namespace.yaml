apiVersion: v1
kind: Namespace
metadata:
  name: lbstack-system
  annotations:
    # `targetNamespace` renames this object, possibly to a namespace that exists. Flux then leaves that namespace as it
    # is. Other tools: ../overlays/existing-namespace.
    kustomize.toolkit.fluxcd.io/ssa: IfNotPresent
    # The namespace holds the ledger, which records each Service's address.
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    # Speakers answer ARP for addresses of the nodes' own segment, so they run on the host network.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
