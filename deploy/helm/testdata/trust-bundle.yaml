image: {repository: registry.example.com/weir, tag: "1.0"}
tls:
  certManager: {issuerRef: {name: weir-ca, kind: Issuer}}
  trustBundle: {configMap: weir-trust, key: bundle.pem}
settings:
  metrics_open: true
  oidc_issuer: https://id.example.com
  oidc_audience: weir
  oidc_grants:
    - {match: {groups: weir-admins}, roles: [admin], domains: ["*"]}
monitoring: {serviceMonitor: {enabled: true}}
