{{- $monitoring := .Values.monitoring | default dict }}
{{- $arguments := dict "root" . "labels" $monitoring.labels }}
{{- if $monitoring.podMonitors }}
{{- $port := (((.Values.stack).speakers).ports).metrics | default 7947 | int }}
{{- $text := .Files.Get "manifests/pod-monitors.yaml" | replace ":7947" (printf ":%d" $port) }}
{{- $secrets := dict "lbstack-operator" (.Values.operator).metricsTLSSecret "lbstack-speaker" ((.Values.stack).speakers).metricsTLSSecret }}
{{- /* The chart cannot see whether a stack from elsewhere has TLS. */}}
{{- if not (include "lbstack.stackSpec" .) }}{{ $_ := set $secrets "lbstack-speaker" $monitoring.clientTLSSecret }}{{ end }}
{{- range splitList "\n---\n" $text }}
{{- $monitor := fromYaml . }}
{{- if get $secrets $monitor.metadata.name }}
{{- $client := required "with a metricsTLSSecret, the PodMonitors need a client certificate; set `monitoring.clientTLSSecret` to its Secret" $monitoring.clientTLSSecret }}
{{- $endpoint := first $monitor.spec.podMetricsEndpoints }}
{{- if $endpoint.port }}{{ $_ := set $endpoint "port" "https" }}{{ end }}
{{- /* The targets are addresses, which no certificate names. */}}
{{- $_ := merge $endpoint (dict "scheme" "https" "tlsConfig" (dict
  "serverName" "lbstack-metrics"
  "ca" (dict "secret" (dict "name" $client "key" "ca.crt"))
  "cert" (dict "secret" (dict "name" $client "key" "tls.crt"))
  "keySecret" (dict "name" $client "key" "tls.key")
)) }}
{{- end }}
{{ include "lbstack.objects" (set $arguments "text" (toYaml $monitor)) }}
{{- end }}
{{- end }}
{{- if $monitoring.alerts }}
{{ include "lbstack.objects" (set $arguments "text" (.Files.Get "manifests/alerts.yaml")) }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: lbstack-dashboard
  namespace: {{ include "lbstack.namespace" . | quote }}
  labels: {{ merge (include "lbstack.labels" . | fromYaml) ($monitoring.labels | default dict) (dict "grafana_dashboard" "1") | toJson }}
data:
  lbstack.json: {{ .Files.Get "manifests/dashboard.json" | quote }}
{{- end }}
