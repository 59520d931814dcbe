{{- /*
A hook tests the settings and policies with the new image before anything else changes. It mounts no Secret and no claim,
and it reads no ConfigMap of the user's, which the same upgrade may yet make or correct.
*/ -}}
{{- $name := print (include "weir.name" .) "-validate" -}}
{{- $values := deepCopy .Values -}}
{{- $_ := set $values "extraEnv" list -}}
{{- $_ := set $values.policies "existingConfigMap" "" -}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
{{- $limits := merge (dict "memory" "512Mi") (pick (dig "limits" dict (.Values.resources | default dict)) "cpu" "ephemeral-storage") -}}
{{- with .Values.policies.files }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  annotations: {{ merge (dict "helm.sh/hook-weight" "-1") $hook | toJson }}
data: {{ toJson . }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  annotations: {{ merge (dict "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "weir.jobSelector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: # not podAnnotations, which may ask for a sidecar that never ends
        weir/settings: {{ toYaml .Values.settings | quote }}
        linkerd.io/inject: disabled
    spec:
      {{- include "weir.jobPod" . | nindent 6 }}
      containers:
        - name: weir
          image: {{ include "weir.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve, --check-values]
          env: {{- include "weir.env" (dict "Values" $values "Release" .Release) | nindent 12 }}
          resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {{ toJson $limits }}}
          securityContext: {runAsNonRoot: true, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: settings, mountPath: /etc/weir/settings, readOnly: true}
            {{- if .Values.policies.files }}
            - {name: policies, mountPath: /etc/weir/policies, readOnly: true}
            {{- end }}
      volumes:
        - name: settings
          projected:
            sources:
              - downwardAPI: {items: [{path: weir.yaml, fieldRef: {fieldPath: "metadata.annotations['weir/settings']"}}]}
        {{- if .Values.policies.files }}
        - {name: policies, configMap: {name: {{ $name }}}}
        {{- end }}
