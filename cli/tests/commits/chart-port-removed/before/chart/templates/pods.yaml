apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicas }}
  template:
    metadata:
      labels:
        app: {{ .Release.Name }}
    spec:
      containers:
        - name: web
          ports:
            {{- range $name, $number := .Values.containerPorts }}
            - containerPort: {{ $number }}
              name: {{ $name }}
            {{- end }}
