# The operator marks the pods of a dead node, and their endpoints, as not ready. policy.yaml refuses every other change.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: lbstack-fast-failover
  labels: {app.kubernetes.io/name: lbstack}
rules:
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: lbstack-fast-failover
  labels: {app.kubernetes.io/name: lbstack}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: lbstack-fast-failover
subjects:
  - kind: ServiceAccount
    name: lbstack-operator
    namespace: lbstack-system
