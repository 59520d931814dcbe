{{- $plain := eq (include "weir.tlsSource" .) "none" -}}
# Clients reach the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, appProtocol: grpc}
    - {name: http, port: 7072, targetPort: http, appProtocol: {{ ternary "http" "https" $plain }}}
    {{- if .Values.service.redis }}
    - {name: redis, port: 6379, targetPort: redis, appProtocol: tcp}
    {{- end }}
---
# Nodes must find each other before they are ready, and Prometheus scrapes unready ones too.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "weir.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7070, targetPort: grpc, appProtocol: tcp}
    - {name: peer, port: 7071, targetPort: peer, appProtocol: tcp}
    - {name: http, port: 7072, targetPort: http, appProtocol: tcp}
    - {name: gossip-tcp, port: 7946, targetPort: gossip-tcp, appProtocol: tcp}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
{{- if (.Values.regions).enabled }}
---
# Other regions get a Service of their own, so that exposing it exposes no port of clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weir.name" . }}-regions
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
  {{- with .Values.regions.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.regions.type | default "LoadBalancer" }}
  {{- with .Values.regions.sourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "weir.selector" . | nindent 4 }}
  ports:
    - {name: regions, port: 7073, targetPort: regions, appProtocol: tcp}
{{- end }}
