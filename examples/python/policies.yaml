domain: site
policies:
  - name: login
    routes: [/login]
    key: [client_ip]
    partition_mode: balanced
    limits: [{algorithm: sliding_log, rate: 3/m}]
  - name: by-key
    key: [api_key]
    limits: [{algorithm: token_bucket, rate: 100/s}]
