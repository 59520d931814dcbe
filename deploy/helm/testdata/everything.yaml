image:
  repository: registry.example.com/weir
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
  pullSecrets: [registry]
replicas: 7
voters: 5
fullnameOverride: limits
clusterDomain: k8s.example
policies:
  files:
    shop.yaml: |
      # {{ not a template }}
      domain: shop
      policies: [{name: pace, key: [user], limits: [{algorithm: token_bucket, rate: 5/minute}]}]
settings: {bucket_memory: 4GiB, watch_rate: 2000000, snapshot: "redis://redis:6379/0"}
tls: {authoritySecret: authority, extraHosts: ["*.example.com"]}
gossipKeysSecret: gossip
snapshotPasswordSecret: redis
service: {type: LoadBalancer, annotations: {example.com/internal: "true"}}
regions: {enabled: true, annotations: {example.com/internal: "true"}, sourceRanges: [192.0.2.0/24]}
persistence: {size: 20Gi, storageClass: fast}
resources: {requests: {cpu: 2}, limits: {memory: 6Gi}}
monitoring:
  job: limits
  labels: {release: prometheus}
  serviceMonitor: {enabled: true, keySecret: prometheus-key}
  rules: {enabled: true}
  dashboards: {enabled: true}
spread: {zones: DoNotSchedule}
podLabels: {team: edge}
podAnnotations: {example.com/note: "a: b"}
serviceAccountName: weir
priorityClassName: high
nodeSelector: {pool: edge}
tolerations: [{key: edge, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: spot, operator: DoesNotExist}]}]
extraEnv: [{name: GOMEMLIMIT, value: 5GiB}]
extraVolumes: [{name: geo, persistentVolumeClaim: {claimName: geo}}]
extraVolumeMounts: [{name: geo, mountPath: /geo, readOnly: true}]
networkPolicy: {enabled: true, clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]}
