{{- /*
`helm upgrade` leaves the CRD in crds/ as it is. In templates/ it would come too late for the stack of a first install.
So this hook applies the new CRD before the stack that may need its fields, whenever the cluster has an older one.
*/}}
{{- $key := "lbstack.dev/crd-number" }}
{{- $wanted := get (.Files.Get "crds/loadbalancerstacks.lbstack.dev.yaml" | fromYaml).metadata.annotations $key | int }}
{{- $installed := include "lbstack.installedCRD" . }}
{{- if and $installed (lt ($installed | default "{}" | fromJson | dig "annotations" $key "0" | int) $wanted) }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $cluster := dict "name" "lbstack-upgrade-crd" "labels" (include "lbstack.labels" . | fromYaml) "annotations" $hook }}
{{- $namespaced := merge (dict "namespace" (include "lbstack.namespace" .)) $cluster }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $namespaced }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson $cluster }}
rules:
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [loadbalancerstacks.lbstack.dev]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson $cluster }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: lbstack-upgrade-crd}
subjects:
  - {kind: ServiceAccount, name: lbstack-upgrade-crd, namespace: {{ include "lbstack.namespace" . | quote }}}
{{- $selector := dict "lbstack.dev/component" "upgrade-crd" }}
{{- if (.Values.networkPolicy).enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ toJson $namespaced }}
spec:
  podSelector:
    matchLabels: {{ toJson $selector }}
  policyTypes: [Ingress, Egress]
  egress:
    - ports: {{ include "lbstack.apiPorts" . }}
    {{- range .Values.networkPolicy.extraEgress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata: {{ merge (dict "annotations" (dict "helm.sh/hook-weight" "1")) $namespaced | toJson }}
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{ merge dict $selector $cluster.labels | toJson }}
    spec:
      serviceAccountName: lbstack-upgrade-crd
      restartPolicy: Never
      {{- include "lbstack.podSettings" . | nindent 6 }}
      containers:
        - name: upgrade-crd
          {{- include "lbstack.containerSettings" . | nindent 10 }}
          command: [/lbstack, upgrade-crd]
{{- end }}
