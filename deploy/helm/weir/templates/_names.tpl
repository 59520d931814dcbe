{{- define "weir.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-weir") (contains "weir" .Release.Name)) -}}
{{- end -}}

{{- define "weir.selector" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "weir.jobSelector" -}}
app.kubernetes.io/name: weir-job
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "weir.labels" -}}
{{ include "weir.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "weir.image" -}}
{{- with .Values.image }}{{ .repository }}{{ with .tag }}:{{ . }}{{ end }}{{ with .digest }}@{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* The DNS names under which clients reach any pod, as a JSON list. */}}
{{- define "weir.hosts" -}}
{{- $hosts := list -}}
{{- range $service := list (include "weir.name" .) (print (include "weir.name" .) "-nodes") -}}
  {{- $short := print $service "." $.Release.Namespace -}}
  {{- $hosts = concat $hosts (list $service $short (print $short ".svc") (print $short ".svc." $.Values.clusterDomain)) -}}
{{- end -}}
{{- concat $hosts (.Values.tls.extraHosts | default list) | toJson -}}
{{- end -}}

{{/* The headless service's name, which resolves to all pods. */}}
{{- define "weir.nodesHost" -}}
{{ include "weir.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Where certificates come from: none, certManager, nodesSecret or authority. */}}
{{- define "weir.tlsSource" -}}
{{- if .Values.insecure }}none
{{- else if .Values.tls.certManager.issuerRef }}certManager
{{- else if .Values.tls.nodesSecret }}nodesSecret
{{- else }}authority
{{- end -}}
{{- end -}}

{{/* The Secret that has ca.crt. */}}
{{- define "weir.caSecret" -}}
{{- if .Values.tls.certManager.issuerRef }}{{ include "weir.name" . }}-0-tls
{{- else }}{{ .Values.tls.nodesSecret | default .Values.tls.authoritySecret | default (print (include "weir.name" .) "-ca") }}
{{- end -}}
{{- end -}}

{{/* Where the trusted authorities are, as JSON with kind (configMap or secret), name and key. */}}
{{- define "weir.trust" -}}
{{- $bundle := .Values.tls.trustBundle | default dict -}}
{{- with $bundle.configMap | default $bundle.secret -}}
  {{- dict "kind" (ternary "secret" "configMap" (empty $bundle.configMap)) "name" . "key" ($bundle.key | default "ca.crt") | toJson -}}
{{- else -}}
  {{- dict "kind" "secret" "name" (include "weir.caSecret" .) "key" "ca.crt" | toJson -}}
{{- end -}}
{{- end -}}

{{/* The ConfigMap that has the policies; empty if there is none. */}}
{{- define "weir.policiesConfigMap" -}}
{{- if .Values.policies.files }}{{ include "weir.name" . }}-policies{{ else }}{{ .Values.policies.existingConfigMap | default "" }}{{ end -}}
{{- end -}}

{{/* Takes the top context and the result of a lookup, and is empty unless that object belongs to the release. */}}
{{- define "weir.owns" -}}
{{- $release := (first .).Release -}}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" (last .)) $release.Name }}true{{ end -}}
{{- end -}}
