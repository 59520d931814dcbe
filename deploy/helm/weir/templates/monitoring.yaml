{{- $name := include "weir.name" . -}}
{{- $trust := include "weir.trust" . | fromJson -}}
{{- $m := .Values.monitoring -}}
{{- $labels := merge (include "weir.labels" . | fromYaml) ($m.labels | default dict) -}}
{{- $unlinked := "monitoring: the links in the chart's folder files/ lead nowhere: install from a checkout with symbolic links, or from `helm package`" -}}
{{- if $m.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "weir.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ $m.serviceMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $m.job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]} # addresses change
      {{- if not .Values.insecure }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          {{ $trust.kind }}: {name: {{ quote $trust.name }}, key: {{ quote $trust.key }}}
      {{- with $m.serviceMonitor.keySecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: key}
      {{- end }}
      {{- end }}
{{- end }}
{{- if $m.rules.enabled }}
{{- $rules := .Files.Get "files/rules.yaml" | replace `job="weir"` (printf `job="%s"` $m.job) | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups: {{- required $unlinked $rules.groups | toYaml | nindent 4 }}
{{- end }}
{{- if $m.dashboards.enabled }}
{{- $dashboards := .Files.Glob "files/dashboards/*.json" }}
{{- if not $dashboards }}{{ fail $unlinked }}{{ end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboards
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "weir.labels" . | fromYaml) ($m.dashboards.labels | default dict) | toYaml | nindent 4 }}
data:
  {{- range $path, $text := $dashboards }}
  weir-{{ base $path }}: {{ toString $text | toJson }}
  {{- end }}
{{- end }}
