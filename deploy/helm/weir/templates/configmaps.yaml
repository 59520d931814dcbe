{{- $name := include "weir.name" . -}}
{{- /* Pods of an earlier revision may have to start again during an update, so what they read stays until they are gone. */ -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $updating := ne (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set) -}}
{{- $template := dig "spec" "template" dict $set -}}
{{- $mountsPolicies := $updating -}}
{{- range dig "spec" "volumes" list $template -}}
  {{- $mountsPolicies = or $mountsPolicies (eq (dig "configMap" "name" "" .) (print $name "-policies")) -}}
{{- end -}}
{{- $policies := .Values.policies.files -}}
{{- if and $mountsPolicies (not $policies) -}}
  {{- $old := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-policies") -}}
  {{- if include "weir.owns" (list . $old) }}{{ $policies = $old.data }}{{ end -}}
{{- end -}}
# bootstrap_expect and the members are here and not in the pod's template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-settings
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  members: |
    # The leader removes a node that is down and not listed here.
    {{- range until (int .Values.replicas) }}
    {{ $name }}-{{ . }}
    {{- end }}
  bootstrap_expect: "{{ .Values.replicas }}"
{{- with $policies }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-policies
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
data: {{ toJson . }}
{{- end }}
