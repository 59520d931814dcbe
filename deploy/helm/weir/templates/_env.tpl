{{/* The settings that the chart decides. Commands run by kubectl exec find their node through them too. */}}
{{- define "weir.env" -}}
- name: WEIR_NODE_ID
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: WEIR_ADVERTISE
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- name: WEIR_ZONE # Kubernetes copies this label from the machine since 1.35; before, it is empty
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
- {name: WEIR_CONFIG, value: /etc/weir/settings/weir.yaml}
- {name: WEIR_DATA_DIR, value: /data}
- {name: WEIR_GRPC_ADDR, value: ":7070"}
- {name: WEIR_PEER_ADDR, value: ":7071"}
- {name: WEIR_HTTP_ADDR, value: ":7072"}
- {name: WEIR_GOSSIP_ADDR, value: ":7946"}
{{- if .Values.service.redis }}
- {name: WEIR_RESP_ADDR, value: ":6379"}
{{- end }}
{{- if (.Values.regions).enabled }}
- {name: WEIR_REGION_ADDR, value: ":7073"}
{{- end }}
- {name: WEIR_JOIN, value: "{{ include "weir.nodesHost" . }}:7946"}
- name: WEIR_BOOTSTRAP_EXPECT # the Job that validates the first install runs before the ConfigMap exists
  valueFrom: {configMapKeyRef: {name: {{ include "weir.name" . }}-settings, key: bootstrap_expect, optional: true}}
- {name: WEIR_EXPECTED_MEMBERS, value: /etc/weir/settings/members}
- {name: WEIR_VOTERS, value: "{{ .Values.voters }}"}
{{- with .Values.trustedProxies }}
- {name: WEIR_TRUSTED_PROXIES, value: {{ join "," . | quote }}}
{{- end }}
{{- if include "weir.policiesConfigMap" . }}
- {name: WEIR_POLICIES, value: /etc/weir/policies}
{{- if .Values.policies.follow }}
- {name: WEIR_POLICIES_FOLLOW, value: "true"}
{{- end }}
{{- end }}
{{- if .Values.insecure }}
- {name: WEIR_INSECURE, value: "true"}
{{- else }}
- {name: WEIR_AUTH, value: "on"}
- {name: WEIR_TLS_CA, value: /etc/weir/keys/ca.crt}
- {name: WEIR_TLS_CERT, value: "/etc/weir/certificate/$(WEIR_NODE_ID).crt"}
- {name: WEIR_TLS_KEY, value: "/etc/weir/certificate/$(WEIR_NODE_ID).key"}
- {name: WEIR_GOSSIP_KEYS, value: /etc/weir/keys/gossip.keys}
{{- end }}
{{- if .Values.dataKeySecret }}
- {name: WEIR_DATA_KEY, value: /etc/weir/keys/data.key}
{{- end }}
{{- if .Values.snapshotPasswordSecret }}
- {name: WEIR_SNAPSHOT_PASSWORD_FILE, value: /etc/weir/keys/snapshot-password}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}
