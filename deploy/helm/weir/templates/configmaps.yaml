# bootstrap_expect and the members are here and not in the pod's template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.name" . }}-settings
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
data:
  members: |
    # The leader removes a node that is down and not listed here.
    {{- range until (int .Values.replicas) }}
    {{ include "weir.name" $ }}-{{ . }}
    {{- end }}
  weir.yaml: |
    bootstrap_expect: {{ .Values.replicas }}
    {{- toYaml .Values.settings | nindent 4 }}
{{- with .Values.policies.files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "weir.policiesConfigMap" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
data: {{ toJson . }}
{{- end }}
