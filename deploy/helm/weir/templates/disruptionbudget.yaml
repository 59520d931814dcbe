apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # a partition has one owner and one replica, however many nodes there are
  unhealthyPodEvictionPolicy: AlwaysAllow # a pod that never becomes ready must not block the drain of its machine
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
