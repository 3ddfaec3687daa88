{{- /* The permission to mark pods, and its policy: `make crds` copies them from kustomize/components/fast-failover. */}}
{{- include "lbstack.privilege" (dict
  "root" .
  "files" "manifests/fast-failover/*.yaml"
  "value" ((.Values.stack).fastFailover).pods
  "active" ((include "lbstack.activeConfiguration" . | default "{}" | fromJson).fastFailover).pods
  "binding" (lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "lbstack-fast-failover")
) }}
