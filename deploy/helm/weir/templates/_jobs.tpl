{{/* What the pods of all Jobs share. */}}
{{- define "weir.jobPod" -}}
restartPolicy: Never
enableServiceLinks: false
automountServiceAccountToken: false
{{- range $key := list "serviceAccountName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with $.Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}
