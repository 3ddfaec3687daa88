{{/* Any map of the values may be null, so the templates read nested keys as (.Values.map).key. */}}

{{- define "lbstack.labels" -}}
{{ merge (dict "app.kubernetes.io/name" "lbstack") (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{- define "lbstack.namespace" -}}
{{ .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{/*
As in a container runtime, the first part of a name is a registry if it has a dot or a port, or is localhost.
A parent chart owns `global` and may give its keys any type, so a registry that is no string is ignored.
*/}}
{{- define "lbstack.image" -}}
{{- $image := .Values.image | default dict -}}
{{- $repository := $image.repository | default (index .Chart.Annotations "lbstack.dev/image") -}}
{{- $global := (.Values.global).imageRegistry -}}
{{- with kindIs "string" $global | ternary $global "" | default $image.registry -}}
{{- $repository = printf "%s/%s" (trimSuffix "/" .) (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "") -}}
{{- end -}}
{{ $repository }}:{{ $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/*
The global and the chart's own pull secrets, as a JSON list. Charts write them as names or as references, and a parent chart
may give a single one without a list. Anything else is ignored.
*/}}
{{- define "lbstack.pullSecrets" -}}
{{- $secrets := list -}}
{{- $global := (.Values.global).imagePullSecrets -}}
{{- range concat (kindIs "slice" $global | ternary $global (list $global)) (.Values.imagePullSecrets | default list) -}}
{{- $name := . -}}
{{- if kindIs "map" . }}{{ $name = .name }}{{ end -}}
{{- if and $name (kindIs "string" $name) }}{{ $secrets = append $secrets (dict "name" $name) }}{{ end -}}
{{- end -}}
{{ uniq $secrets | toJson }}
{{- end }}

{{/*
The value `operator` as YAML, without null keys. If it has only comments under it, Helm drops its defaults, and a template
cannot read values.yaml. So the defaults stand here again; .ci/installers compares the two.
*/}}
{{- define "lbstack.operator" -}}
{{- with deepCopy (.Values.operator | default dict) -}}
{{ include "lbstack.dropNulls" . }}{{ toJson . }}
{{- else -}}
resources: {requests: {cpu: 20m, memory: 40Mi}, limits: {memory: 256Mi}}
tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}]
priorityClassName: system-cluster-critical
podSecurityContext: {runAsUser: 65532, runAsGroup: 65532}
{{- end -}}
{{- end }}

{{/*
A digest of the settings that the speakers inherit from the operator's pod. That pod and the stack both carry it. While they
differ, the old operator keeps the stack Reconciling, so Helm's wait lasts until the new one has rolled out the speakers.
*/}}
{{- define "lbstack.revision" -}}
{{- $inherited := list (include "lbstack.image" .) (include "lbstack.pullPolicy" .) (include "lbstack.pullSecrets" .) -}}
lbstack.dev/operator-revision: {{ append $inherited ((.Values.operator).env | default list) | toJson | sha256sum | trunc 16 | quote }}
{{- end }}

{{- define "lbstack.pullPolicy" -}}
{{ (.Values.image).pullPolicy | default "IfNotPresent" }}
{{- end }}

{{/* The pod settings that the operator and the CRD upgrade hook share. */}}
{{- define "lbstack.podSettings" -}}
{{- $operator := include "lbstack.operator" . | fromYaml -}}
{{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") -}}
enableServiceLinks: false
nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") ($operator.nodeSelector | default dict) | toJson }}
securityContext: {{ mergeOverwrite $security ($operator.podSecurityContext | default dict) | toJson }}
{{- with $operator.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $operator.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with include "lbstack.pullSecrets" . | fromJsonArray }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "lbstack.containerSettings" -}}
image: {{ include "lbstack.image" . | quote }}
imagePullPolicy: {{ include "lbstack.pullPolicy" . }}
{{- with (include "lbstack.operator" . | fromYaml).resources }}
resources: {{ toJson . }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Renders the objects of a text from manifests/ in lbstack's namespace. Arguments: root, text, labels, annotations. */}}
{{- define "lbstack.objects" -}}
{{- $labels := include "lbstack.labels" .root | fromYaml -}}
{{- $namespace := printf "namespace: %q" (include "lbstack.namespace" .root) -}}
{{- range .text | replace "namespace: lbstack-system" $namespace | splitList "\n---\n" }}
{{- $object := fromYaml . }}
{{- $_ := merge $object.metadata (dict "labels" (merge dict $labels ($.labels | default dict))) }}
{{- with $.annotations }}{{ $_ := merge $object.metadata (dict "annotations" .) }}{{ end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}

{{/* Removes null keys in place, at any depth. A key with only comments under it is null, and the API server refuses null. */}}
{{- define "lbstack.dropNulls" -}}
{{- if kindIs "map" . }}
  {{- range $key, $value := . }}
    {{- if kindIs "invalid" $value }}{{ $_ := unset $ $key }}{{ else }}{{ include "lbstack.dropNulls" $value }}{{ end }}
  {{- end }}
{{- else if kindIs "slice" . }}
  {{- range . }}{{ include "lbstack.dropNulls" . }}{{ end }}
{{- end }}
{{- end }}

{{- define "lbstack.stackSpec" -}}
{{- $spec := deepCopy (.Values.stack | default dict) -}}
{{- include "lbstack.dropNulls" $spec -}}
{{- if $spec }}{{ toYaml $spec }}{{ end -}}
{{- end }}

{{/* The metadata of the stack's CRD in the cluster, as JSON. It is empty without a cluster connection, as in `helm template` and Argo CD. */}}
{{- define "lbstack.installedCRD" -}}
{{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "loadbalancerstacks.lbstack.dev" }}{{ toJson .metadata }}{{ end -}}
{{- end }}

{{/* The API server's ports for a NetworkPolicy, as JSON. The list is never empty, because that would allow all ports. */}}
{{- define "lbstack.apiPorts" -}}
{{- $ports := list -}}
{{- range .Values.networkPolicy.apiPorts | default (list 443 6443) }}{{ $ports = append $ports (dict "port" . "protocol" "TCP") }}{{ end -}}
{{ toJson $ports }}
{{- end }}

{{/* The fields with which an endpoint of a PodMonitor scrapes over TLS. The targets are addresses, which no certificate names. */}}
{{- define "lbstack.scrapeTLS" -}}
{{- $client := required "with a metricsTLSSecret, the PodMonitors need a client certificate; set `monitoring.clientTLSSecret` to its Secret" (.Values.monitoring).clientTLSSecret -}}
scheme: https
tlsConfig:
  serverName: lbstack-metrics
  ca: {secret: {name: {{ quote $client }}, key: ca.crt}}
  cert: {secret: {name: {{ quote $client }}, key: tls.crt}}
  keySecret: {name: {{ quote $client }}, key: tls.key}
{{- end }}
