{{- include "weir.checks" . -}}
{{- $scheme := ternary "HTTP" "HTTPS" (eq (include "weir.tlsSource" .) "none") -}}
{{- $confined := dict "runAsNonRoot" true "readOnlyRootFilesystem" true "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL")) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "weir.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "weir.name" . }}-nodes
  podManagementPolicy: Parallel # a pod that waited for the one before it would wait for a quorum for ever
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "weir.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "weir.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # Each pod reads its settings from here, so a pod that an upgrade has not reached keeps those that it knows.
        weir/settings: {{ toYaml .Values.settings | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      enableServiceLinks: false # a service named weir would set WEIR_PORT and others
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- range $key := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $when := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.machines }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $when }}
          labelSelector:
            matchLabels: {{- include "weir.selector" $ | nindent 14 }}
        {{- end }}
      {{- if eq (include "weir.tlsSource" .) "authority" }}
      initContainers:
        - name: certificate
          image: {{ include "weir.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - cert
            - node
            - --dir=/keys
            - --node-id=$(WEIR_NODE_ID)
            - --expires=3650d # nothing renews it while the pod runs
            - --host=$(WEIR_NODE_ID).{{ include "weir.nodesHost" . }}
            {{- range include "weir.hosts" . | fromJsonArray }}
            - --host={{ . }}
            {{- end }}
          env:
            - name: WEIR_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          resources: {{- include "weir.resources" . | nindent 12 }}
          securityContext: {{- toYaml $confined | nindent 12 }}
          volumeMounts: # the command writes beside the authority's files, which other containers do not see
            - {name: certificate, mountPath: /keys}
            - {name: authority, mountPath: /keys/ca.crt, subPath: ca.crt, readOnly: true}
            - {name: authority, mountPath: /keys/ca.key, subPath: ca.key, readOnly: true}
      {{- end }}
      containers:
        - name: weir
          image: {{ include "weir.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          env: {{- include "weir.env" . | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            - {name: http, containerPort: 7072}
            - {name: gossip-tcp, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            {{- if .Values.service.redis }}
            - {name: redis, containerPort: 6379}
            {{- end }}
            {{- if (.Values.regions).enabled }}
            - {name: regions, containerPort: 7073}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe: # holds a rolling update back until partitions have settled
            httpGet: {path: "/readyz?settled", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until no service sends new connections here
          resources: {{- include "weir.resources" . | nindent 12 }}
          securityContext: {{- toYaml $confined | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts: {{- include "weir.mounts" . | nindent 12 }}
      volumes: {{- include "weir.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
