domain: outage
policies:
  - {name: billed, match: {path: /billed}, key: [client], meter: true, limits: [{algorithm: token_bucket, rate: 20/366d}]}
  - {name: tokens, match: {path: /tokens}, key: [client], meter: true, limits: [{algorithm: token_bucket, rate: 5000/366d}]}
  - {name: hourly, match: {path: /hourly}, key: [client], limits: [{algorithm: token_bucket, rate: 1/h}]}
  # Nodes keep no ids for this limit, so a repeat is denied by its own first attempt.
  - {name: minute, match: {path: /minute}, key: [client], limits: [{algorithm: token_bucket, rate: 1/m}]}
  - name: turns
    match: {path: /turns}
    key: [client]
    meter: true
    limits: [{algorithm: token_bucket, rate: 1/150s, burst: 1}]
  - {name: paced, match: {path: /paced}, key: [client], limits: [{algorithm: token_bucket, rate: 1/3s, burst: 1}]}
  - {name: job, match: {path: /job}, key: [client], limits: [{algorithm: concurrency, permits: 1, ttl: 1h}]}
  - {name: renewed, match: {path: /renewed}, key: [client], limits: [{algorithm: concurrency, permits: 1, ttl: 15s}]}
  - {name: brief, match: {path: /brief}, key: [client], limits: [{algorithm: concurrency, permits: 1, ttl: 2s}]}
