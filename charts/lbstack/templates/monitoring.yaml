{{- $monitoring := .Values.monitoring | default dict }}
{{- $arguments := dict "root" . "labels" $monitoring.labels }}
{{- if $monitoring.podMonitors }}
{{- $port := (((.Values.stack).speakers).ports).metrics | default 7947 | int }}
{{- $text := .Files.Get "manifests/pod-monitors.yaml" | replace ":7947" (printf ":%d" $port) }}
{{ include "lbstack.objects" (set $arguments "text" $text) }}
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
