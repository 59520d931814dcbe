{{/* The pod's volumes. Secrets and ConfigMaps are mounted without subPath, so that their changes reach a running node. */}}
{{- define "weir.volumes" -}}
{{- $name := include "weir.name" . -}}
{{- $trust := include "weir.trust" . | fromJson -}}
{{- $source := include "weir.tlsSource" . -}}
- name: settings
  projected:
    sources:
      - configMap: {name: {{ $name }}-settings, items: [{key: members, path: members}]}
      - downwardAPI: {items: [{path: weir.yaml, fieldRef: {fieldPath: "metadata.annotations['weir/settings']"}}]}
{{- with include "weir.policiesConfigMap" . }}
- name: policies
  configMap: {name: {{ quote . }}}
{{- end }}
{{- if eq $source "authority" }}
- name: authority # mounted by the init container alone
  secret: {secretName: {{ include "weir.caSecret" . | quote }}, defaultMode: 288} # 0440
- name: certificate
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
{{- else if eq $source "nodesSecret" }}
- name: certificate
  secret: {secretName: {{ .Values.tls.nodesSecret | quote }}, defaultMode: 288}
{{- else if eq $source "certManager" }}
- name: certificate # all pods have one template, so each gets all certificates and uses its own
  projected:
    defaultMode: 288
    sources:
      {{- range until (int .Values.tls.certManager.certificates) }}
      - secret:
          name: {{ $name }}-{{ . }}-tls
          items: [{key: tls.crt, path: {{ $name }}-{{ . }}.crt}, {key: tls.key, path: {{ $name }}-{{ . }}.key}]
      {{- end }}
{{- end }}
{{- if or (not .Values.insecure) .Values.dataKeySecret .Values.snapshotPasswordSecret }}
- name: keys
  projected:
    defaultMode: 288
    sources:
      {{- if not .Values.insecure }}
      - {{ $trust.kind }}: {name: {{ quote $trust.name }}, items: [{key: {{ quote $trust.key }}, path: ca.crt}]}
      - secret:
          name: {{ .Values.gossipKeysSecret | default (print $name "-gossip") | quote }}
          items: [{key: gossip.keys, path: gossip.keys}]
      {{- end }}
      {{- with .Values.dataKeySecret }}
      - secret: {name: {{ quote . }}, items: [{key: data.key, path: data.key}]}
      {{- end }}
      {{- with .Values.snapshotPasswordSecret }}
      - secret: {name: {{ quote . }}, items: [{key: password, path: snapshot-password}]}
      {{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "weir.mounts" -}}
- {name: data, mountPath: /data}
{{- range include "weir.volumes" . | fromYamlArray }}
{{- if has .name (list "settings" "policies" "certificate" "keys") }}
- {name: {{ .name }}, mountPath: /etc/weir/{{ .name }}, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
