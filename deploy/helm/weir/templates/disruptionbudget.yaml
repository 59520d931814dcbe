apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # a partition has one owner and one replica, however many nodes there are
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
