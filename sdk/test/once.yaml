domain: outage
policies:
  - {name: first, key: [client], meter: true, limits: [{algorithm: token_bucket, rate: 1/h}]}
