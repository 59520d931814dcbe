# docs/chart.md explains these values.

# No image is published: build one with `make image`, push it to your registry, and name it here.
image:
  repository: ""
  tag: ""
  digest: "" # sha256:…, in place of the tag or beside it
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# 1, or 3 and more.
replicas: 3
# 3 voters survive the loss of one, and 5 of two. 5 need as many replicas.
voters: 3

# Policies come from `files` or from a ConfigMap of yours. With neither, use `weir policy apply`.
policies:
  files: {} # NAME.yaml: the text of a policy document
  existingConfigMap: ""
  follow: true # false only seeds an empty cluster

# Networks of the proxies whose X-Forwarded-For is believed, such as those of your ingress's pods.
trustedProxies: []

# Any other setting of docs/settings.md. The container's memory is derived from these three.
settings:
  bucket_memory: 1GiB
  request_memory: 256MiB
  watch_memory: 64MiB
  log_format: json

# true turns off TLS, gossip keys and credentials: every pod that reaches weir is then an admin.
insecure: false

# Set at most one of authoritySecret, nodesSecret and certManager.issuerRef. With none, the first install makes an
# authority. Argo CD and `helm template` cannot keep that one, so give them one of the three, and gossipKeysSecret.
tls:
  authoritySecret: "" # has ca.crt and ca.key; each pod issues its own certificate when it starts
  nodesSecret: "" # has ca.crt, and POD.crt and POD.key for each pod
  certManager:
    issuerRef: {} # name, kind and group of an issuer that only weir's admins may use
    certificates: 7 # pods that get one; scaling within this number restarts no pod
    duration: 2160h
  # The authorities that nodes and Prometheus trust, in a ConfigMap or a Secret such as trust-manager writes. Set it with
  # cert-manager: without it, the cluster splits when the issuer's own certificate gets a new key.
  trustBundle: {configMap: "", secret: "", key: ca.crt}
  extraHosts: [] # DNS names besides those of the services

gossipKeysSecret: "" # has gossip.keys; without it, the first install makes a key
dataKeySecret: "" # has data.key, which encrypts what the nodes store
snapshotPasswordSecret: "" # has password, for the Redis of settings.snapshot

service:
  type: ClusterIP
  annotations: {}
  redis: false # serve Redis clients on port 6379

# Port 7073 and the Service NAME-regions, for the clusters of other regions. A load balancer must pass TLS through.
regions:
  enabled: false
  type: LoadBalancer
  annotations: {}
  sourceRanges: [] # the networks that a LoadBalancer admits; empty: all

# Only nodes reach the ports between nodes. clients are the peers of a NetworkPolicy that reach the others; empty: all.
networkPolicy:
  enabled: false
  clients: [] # such as {namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}; name Prometheus too

# A Job, for `helm template --show-only templates/job.yaml`. Leave task empty in the values of a release.
job:
  task: "" # save, restore, inspect or recover
  pod: 0 # the pod whose volume is restored, inspected or recovered
  backupClaim: "" # a PersistentVolumeClaim of yours that holds backups
  backup: "" # the folder of one backup in it
  keySecret: "" # has key, an admin's API key, for save

# Kubernetes does not let an upgrade change these.
persistence:
  size: 8Gi
  storageClass: "" # the cluster's default

# Without limits.memory, the limit is what the settings need. Without requests.memory, the request is the limit.
resources:
  requests:
    cpu: 500m

# For the Prometheus Operator and Grafana's sidecar.
monitoring:
  job: weir # give each release in one Prometheus a job of its own
  labels: {} # those by which your Prometheus selects monitors and rules
  serviceMonitor:
    enabled: false
    keySecret: "" # has key, an API key with the role reader and domain *; or set settings.metrics_open
    interval: 30s
  rules:
    enabled: false
  dashboards:
    enabled: false
    labels: {grafana_dashboard: "1"}

# Pods are spread over zones and machines. DoNotSchedule leaves a pod pending rather than spread unevenly.
spread:
  zones: ScheduleAnyway
  machines: ScheduleAnyway

terminationGracePeriodSeconds: 45
clusterDomain: cluster.local
fullnameOverride: ""

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Behind a mesh's proxy, callers may look local, and any local caller can become the first admin.
podLabels:
  sidecar.istio.io/inject: "false"
podAnnotations:
  linkerd.io/inject: disabled
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
