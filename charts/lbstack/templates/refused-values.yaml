{{- /* Keys that people bring from other charts. values.schema.json lets them through, because a schema cannot carry these messages. */}}
{{- range list "configInline" "controller" "crds" "frr-k8s" "frrk8s" "loadBalancerClass" "prometheus" "rbac" "speaker" }}
{{- if hasKey $.Values . }}
{{- $hint := eq . "crds" | ternary ". To install all CRDs with the chart, set `allCRDs: true`" "" }}
{{- fail (printf "the value %q belongs to MetalLB's chart; run `lbstack convert FILE` and put the printed spec under `stack`%s" . $hint) }}
{{- end }}
{{- end }}

{{- range list "nameOverride" "fullnameOverride" }}
{{- if ne (get $.Values . | default "lbstack") "lbstack" }}
{{- fail (printf "the value %q cannot be %q: a cluster has one lbstack, and its RBAC rules and admission policies name its objects; remove the value" . (get $.Values .)) }}
{{- end }}
{{- end }}

{{- $both := "set `operator.%[1]s` for the operator, and `stack.speakers.%[1]s` for the speakers" }}
{{- $hints := dict
  "affinity" (printf $both "affinity")
  "nodeSelector" (printf $both "nodeSelector")
  "priorityClassName" (printf $both "priorityClassName")
  "resources" (printf $both "resources")
  "tolerations" (printf $both "tolerations")
  "networkpolicies" "set `networkPolicy`"
  "podAnnotations" "set `operator.podAnnotations` for the operator, and `stack.speakers.annotations` for the speakers"
  "podLabels" "set `operator.podLabels` for the operator, and `stack.speakers.labels` for the speakers"
  "podSecurityContext" "set `operator.podSecurityContext`"
  "replicaCount" "set `operator.replicas`"
  "serviceAccount" "the chart always creates both accounts, because its admission policies name them; remove the value"
  "serviceMonitor" "set `monitoring.podMonitors: true`"
  "tls" (printf $both "metricsTLSSecret")
}}
{{- range $key, $hint := $hints }}
{{- if get $.Values $key }}
{{- fail (printf "this chart has no value %q; %s" $key $hint) }}
{{- end }}
{{- end }}
