{{- /*
The operator creates the speakers' DaemonSet, so an uninstall would leave it announcing with a revoked token. Helm deletes an
object of a hook's name before and after it runs the hook, which removes the DaemonSet without a Job or an image.
The hook is omitted without a cluster connection: `helm template | kubectl apply` must not apply it.
*/}}
{{- if include "lbstack.installedCRD" . }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: lbstack-speaker
  namespace: {{ include "lbstack.namespace" . | quote }}
  annotations:
    helm.sh/hook: post-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  selector:
    matchLabels: {lbstack.dev/component: none}
  template:
    metadata:
      labels: {lbstack.dev/component: none}
    spec:
      nodeSelector: {lbstack.dev/no-node-has-this-label: "true"}
      {{- /* No pod runs, but Pod Security checks the template. */}}
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: none
          {{- include "lbstack.containerSettings" . | nindent 10 }}
{{- end }}
