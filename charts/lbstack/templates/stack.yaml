{{- with include "lbstack.stackSpec" . -}}
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
  namespace: {{ include "lbstack.namespace" $ | quote }}
  labels: {{- include "lbstack.labels" $ | nindent 4 }}
  annotations: {{- include "lbstack.revision" $ | nindent 4 }}
spec: {{- nindent 2 . }}
{{- end }}
