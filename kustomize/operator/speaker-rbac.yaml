# A speaker may read what it watches and patch the status of a Speaker. speaker-policy.yaml limits that to its own
# node's.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lbstack-speaker
  namespace: lbstack-system
  annotations:
    # The speakers outlive a pruned install, and a new account would not accept their tokens when it is restored.
    kustomize.toolkit.fluxcd.io/prune: disabled
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lbstack-speaker
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lbstack-speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lbstack-speaker
subjects:
  - kind: ServiceAccount
    name: lbstack-speaker
    namespace: lbstack-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: lbstack-speaker
  namespace: lbstack-system
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [lbstack-configuration]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [lbstack-bgp-passwords]
    verbs: [get, list, watch]
  - apiGroups: [lbstack.dev]
    resources: [speakers]
    verbs: [get, list, watch]
  - apiGroups: [lbstack.dev]
    resources: [speakers/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: lbstack-speaker
  namespace: lbstack-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: lbstack-speaker
subjects:
  - kind: ServiceAccount
    name: lbstack-speaker
    namespace: lbstack-system
