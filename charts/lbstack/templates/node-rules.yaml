{{- /* The permission to give the speakers NET_ADMIN: `make crds` copies it from kustomize/components/node-rules. */}}
{{- include "lbstack.privilege" (dict
  "root" .
  "files" "manifests/node-rules/*.yaml"
  "value" (.Values.stack).nodeRules
  "active" (include "lbstack.activeConfiguration" . | default "{}" | fromJson).nodeRules
  "binding" (lookup "rbac.authorization.k8s.io/v1" "RoleBinding" (include "lbstack.namespace" .) "lbstack-node-rules")
) }}
