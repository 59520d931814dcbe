{{- /* Render this alone, as docs/kubernetes.md shows. A release has no Job. */ -}}
{{- with (.Values.job).task -}}
{{- $task := . -}}
{{- $job := $.Values.job -}}
{{- $name := include "weir.name" $ -}}
{{- $pod := printf "%s-%d" $name (int $job.pod) -}}
{{- $usesBackup := has $task (list "save" "restore") -}}
{{- $usesKey := and (eq $task "save") (not $.Values.insecure) -}}
{{- $keys := list -}}
{{- range include "weir.volumes" $ | fromYamlArray }}{{ if eq .name "keys" }}{{ $keys = list . }}{{ end }}{{ end -}}
{{- if $.Release.IsUpgrade -}}
  {{- fail "job.task: a Job is no part of the release: render it with `helm template --show-only templates/job.yaml`" -}}
{{- else if and $usesBackup (not (and $job.backupClaim $job.backup)) -}}
  {{- fail "job: set backupClaim to the claim that holds backups, and backup to the name of one" -}}
{{- else if and $usesKey (not $job.keySecret) -}}
  {{- fail "job.keySecret: a backup needs an admin's API key: name a Secret that has it as key" -}}
{{- end -}}
{{- if eq $task "restore" }}
# The StatefulSet takes this claim for its pod.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $pod }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "weir.selector" $ | nindent 4 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.persistence.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ $.Values.persistence.size }}}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $task }}
  namespace: {{ $.Release.Namespace | quote }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: # not those of the nodes, which the services and the budget select
        {{- include "weir.jobSelector" $ | nindent 8 }}
        {{- with $.Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with $.Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "weir.jobPod" $ | nindent 6 }}
      containers:
        - name: weir
          image: {{ include "weir.image" $ | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          {{- if eq $task "save" }}
          args: [snapshot, save, "--addr={{ $name }}.{{ $.Release.Namespace }}.svc:7070", "--to=file:/backup/{{ $job.backup }}"]
          {{- else if eq $task "restore" }}
          args: [snapshot, restore, "--from=file:/backup/{{ $job.backup }}", --data-dir=/data, --node-id={{ $pod }}]
          {{- else }}
          args: [cluster, recover, --data-dir=/data, {{ ternary "--yes" "--dry-run" (eq $task "recover") }}]
          {{- end }}
          env:
            - {name: TMPDIR, value: /tmp}
            {{- if $usesKey }}
            - {name: WEIR_TLS_CA, value: /etc/weir/keys/ca.crt}
            - {name: WEIR_KEY_FILE, value: /etc/weir/admin/key}
            {{- end }}
            {{- if $.Values.dataKeySecret }}
            - {name: WEIR_DATA_KEY, value: /etc/weir/keys/data.key}
            {{- end }}
          resources: {{- include "weir.resources" $ | nindent 12 }}
          securityContext: {runAsNonRoot: true, readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if ne $task "save" }}
            - {name: data, mountPath: /data, readOnly: {{ eq $task "inspect" }}}
            {{- end }}
            {{- if $usesBackup }}
            - {name: backup, mountPath: /backup, readOnly: {{ eq $task "restore" }}}
            {{- end }}
            {{- if $usesKey }}
            - {name: admin, mountPath: /etc/weir/admin, readOnly: true}
            {{- end }}
            {{- if $keys }}
            - {name: keys, mountPath: /etc/weir/keys, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if ne $task "save" }}
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $pod }}}}
        {{- end }}
        {{- if $usesBackup }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote $job.backupClaim }}}}
        {{- end }}
        {{- if $usesKey }}
        - {name: admin, secret: {secretName: {{ quote $job.keySecret }}, defaultMode: 288}} # 0440
        {{- end }}
        {{- range $keys }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
