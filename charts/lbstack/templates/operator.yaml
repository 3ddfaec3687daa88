{{- $operator := include "lbstack.operator" . | fromYaml }}
{{- $labels := include "lbstack.labels" . | fromYaml }}
{{- $component := dict "app.kubernetes.io/component" "operator" }}
{{- $selector := dict "lbstack.dev/component" "operator" }}
{{- $annotations := dict "kubectl.kubernetes.io/default-container" "operator" "prometheus.io/scrape" "true" "prometheus.io/port" "8080" }}
{{- if $operator.metricsTLSSecret }}{{ $_ := mergeOverwrite $annotations (dict "prometheus.io/port" "8443" "prometheus.io/scheme" "https") }}{{ end }}
{{- if include "lbstack.hasRevision" . }}{{ $_ := merge $annotations (include "lbstack.revision" . | fromYaml) }}{{ end }}
{{- $budget := $operator.podDisruptionBudget | default dict -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: lbstack-operator
  namespace: {{ include "lbstack.namespace" . | quote }}
  labels: {{ merge dict $component $labels | toJson }}
spec:
  replicas: {{ $operator.replicas | default 2 }}
  revisionHistoryLimit: 3
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge dict $selector $component $labels ($operator.podLabels | default dict) | toJson }}
      annotations: {{ mergeOverwrite $annotations ($operator.podAnnotations | default dict) | toJson }}
    spec:
      serviceAccountName: lbstack-operator
      {{- include "lbstack.podSettings" . | nindent 6 }}
      {{- with $operator.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                matchLabelKeys: [pod-template-hash]
                labelSelector:
                  matchLabels: {{ toJson $selector }}
      {{- end }}
      {{- with $operator.metricsTLSSecret }}
      volumes:
        - {name: metrics-tls, secret: {secretName: {{ quote . }}, optional: true}}
      {{- end }}
      containers:
        - name: operator
          {{- include "lbstack.containerSettings" . | nindent 10 }}
          command: [/lbstack, operator]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with $operator.leaseSeconds }}
            - {name: LBSTACK_LEASE_SECONDS, value: {{ quote . }}}
            {{- end }}
            {{- if $operator.metricsTLSSecret }}
            - {name: LBSTACK_METRICS_TLS_DIR, value: /etc/lbstack/metrics-tls}
            {{- end }}
            {{- range $operator.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080, protocol: TCP}
          {{- if $operator.metricsTLSSecret }}
            - {name: https, containerPort: 8443, protocol: TCP}
          volumeMounts:
            - {name: metrics-tls, mountPath: /etc/lbstack/metrics-tls, readOnly: true}
          {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            initialDelaySeconds: 2
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 2
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
{{- if dig "enabled" true $budget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lbstack-operator
  namespace: {{ include "lbstack.namespace" . | quote }}
  labels: {{ toJson $labels }}
spec:
  maxUnavailable: {{ dig "maxUnavailable" "100%" $budget | toJson }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ toJson $selector }}
{{- end }}
