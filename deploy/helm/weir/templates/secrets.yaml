{{- /*
Keys that the values do not name are made once, and read back at each upgrade. They are immutable: a tool that cannot
read them back then fails, where it would otherwise give restarted pods other keys than the running ones.
They stay in the release when the values name others, because Helm 3 could not roll that upgrade back otherwise.
*/ -}}
{{- $name := include "weir.name" . -}}
{{- $wanted := list -}}
{{- if and (eq (include "weir.tlsSource" .) "authority") (not .Values.tls.authoritySecret) }}{{ $wanted = append $wanted "ca" }}{{ end -}}
{{- if not (or .Values.insecure .Values.gossipKeysSecret) }}{{ $wanted = append $wanted "gossip" }}{{ end -}}
{{- range list "ca" "gossip" }}
{{- $kept := lookup "v1" "Secret" $.Release.Namespace (print $name "-" .) }}
{{- if or (has . $wanted) (include "weir.owns" (list $ $kept)) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # like the volumes
immutable: true
data:
  {{- if $kept.data }}
  {{- toYaml $kept.data | nindent 2 }}
  {{- else if eq . "ca" }}
  {{- $ca := genCA (print "weir CA " (randAlphaNum 8)) 3650 }}
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
  {{- else }}
  gossip.keys: {{ print (randBytes 32) "\n" | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
