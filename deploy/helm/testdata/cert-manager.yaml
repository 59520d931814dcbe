image: {repository: registry.example.com/weir, tag: "1.0"}
tls:
  certManager: {issuerRef: {name: weir-ca, kind: Issuer}}
  extraHosts: [weir.example.com]
settings: {metrics_open: true}
monitoring: {serviceMonitor: {enabled: true}}
