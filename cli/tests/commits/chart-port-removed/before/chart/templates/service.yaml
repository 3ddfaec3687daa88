apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  type: {{ .Values.serviceType }}
  loadBalancerIP: {{ .Values.service.loadBalancerIP }}
  selector:
    app: {{ .Release.Name }}
  ports:
    {{- range $name := keys .Values.ports }}{{ with get $.Values.ports $name }}{{ if .expose }}
    - name: {{ $name }}
      port: {{ .port }}
      targetPort: {{ .target }}
    {{- end }}{{ end }}{{ end }}
