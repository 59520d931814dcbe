{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: # only nodes reach the ports between nodes
        - podSelector:
            matchLabels: {{- include "weir.selector" . | nindent 14 }}
      ports: [{port: peer}, {port: gossip-tcp}, {port: gossip-udp, protocol: UDP}]
    - ports: [{port: grpc}, {port: http}{{ if .Values.service.redis }}, {port: redis}{{ end }}]
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels: {{- include "weir.jobSelector" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if (.Values.regions).enabled }}
    - ports: [{port: regions}] # a load balancer may hide their addresses, and they need a certificate anyway
    {{- end }}
{{- end }}
