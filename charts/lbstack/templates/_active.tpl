{{/*
The operator may hold or refuse the value `stack`, and it keeps serving when that value vanishes. So whatever the chart derives
from `stack` must stay while the active configuration needs it. These templates read that from the cluster. They are empty without
a connection, as in `helm template` and Argo CD.
*/}}

{{/* The active configuration, as JSON. It is empty if its ConfigMap is missing or unreadable. */}}
{{- define "lbstack.activeConfiguration" -}}
{{- $stored := lookup "v1" "ConfigMap" (include "lbstack.namespace" .) "lbstack-configuration" | dig "data" "configuration.json" "{}" | fromJson -}}
{{- if $stored.digest }}{{ toJson $stored }}{{ end -}}
{{- end }}

{{/* The speakers' DaemonSet, as JSON. */}}
{{- define "lbstack.speakers" -}}
{{- with lookup "apps/v1" "DaemonSet" (include "lbstack.namespace" .) "lbstack-speaker" }}{{ toJson . }}{{ end -}}
{{- end }}

{{/*
Renders the objects of a privilege, if the stack asks for it or the active configuration still uses it. Arguments:
  root
  files    a pattern for its manifests
  value    its switch in the stack, which is null if the profile decides
  active   its switch in the active configuration
  binding  the object that grants it, as found in the cluster

The active configuration only keeps what this release has granted before, because the operator itself writes that configuration.
While speakers run and their configuration is lost, the privilege stays too.
Argo CD prunes these objects only once the stack is healthy, which it is not while a change is held.
*/}}
{{- define "lbstack.privilege" -}}
{{- $isProduction := eq ((.root.Values.stack).profile | toString) "Production" -}}
{{- $isWanted := kindIs "invalid" .value | ternary $isProduction .value -}}
{{- $isGranted := eq (.binding | dig "metadata" "annotations" "meta.helm.sh/release-name" "") .root.Release.Name -}}
{{- $isLost := and (include "lbstack.speakers" .root) (not (include "lbstack.activeConfiguration" .root)) -}}
{{- if or $isWanted (and $isGranted (or .active $isLost)) }}
{{- $annotations := dict "argocd.argoproj.io/sync-options" "PruneLast=true" }}
{{- range $path, $_ := .root.Files.Glob .files }}
{{ include "lbstack.objects" (dict "root" $.root "text" ($.root.Files.Get $path) "annotations" $annotations) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Not empty if the operator's pod carries a revision. It keeps it when the stack vanishes, so that it is not rolled out for that. */}}
{{- define "lbstack.hasRevision" -}}
{{- $running := lookup "apps/v1" "Deployment" (include "lbstack.namespace" .) "lbstack-operator" -}}
{{- $hadRevision := $running | dig "spec" "template" "metadata" "annotations" "lbstack.dev/operator-revision" "" -}}
{{- if or (include "lbstack.stackSpec" .) $hadRevision }}true{{ end -}}
{{- end }}

{{/* How the running speakers serve their metrics, as JSON: port, hasTLS, and the generation of their pods. */}}
{{- define "lbstack.runningMetrics" -}}
{{- with include "lbstack.speakers" . -}}
{{- $speakers := fromJson . -}}
{{- $arguments := (first $speakers.spec.template.spec.containers).args | join " " -}}
{{- dict
  "port" (regexFind "--metrics-port=[0-9]+" $arguments | trimPrefix "--metrics-port=")
  "hasTLS" (contains "--metrics-tls-dir=" $arguments)
  "generation" ($speakers | dig "metadata" "annotations" "deprecated.daemonset.template.generation" "")
  | toJson -}}
{{- end -}}
{{- end }}
