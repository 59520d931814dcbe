image: {repository: registry.example.com/weir, tag: "1.0"}
insecure: true
replicas: 1
policies: {existingConfigMap: limits, follow: false}
monitoring: {serviceMonitor: {enabled: true}}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
