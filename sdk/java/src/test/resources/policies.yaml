domain: jvm
policies:
  - {name: v1, match: {path: /v1/**}, key: [api_key], limits: [{algorithm: sliding_log, rate: 3/h}]}
  - {name: form, match: {path: /login, method: POST}, key: [api_key], limits: [{algorithm: sliding_log, rate: 3/h}]}
  - {name: me, match: {path: /me}, key: [user], limits: [{algorithm: sliding_log, rate: 3/h}]}
  - {name: prefixed, match: {path: /shop/export}, key: [], limits: [{algorithm: sliding_log, rate: 3/h}]}
  - {name: slot, match: {path: /slot/**}, key: [api_key], limits: [{algorithm: concurrency, permits: 1, ttl: 1h}]}
  - {name: paced, match: {path: /paced}, key: [user], limits: [{algorithm: token_bucket, rate: 5/s, burst: 1}]}
  - name: budget
    match: {path: /budget}
    key: [user]
    limits: [{algorithm: fixed_window, rate: 100/24h, anchor: first_hit, cost: {attribute: tokens}}]
---
domain: proxied
policies:
  - {name: v1, match: {path: /v1/**}, key: [client_ip], limits: [{algorithm: sliding_log, rate: 3/h}]}
---
domain: faults
policies:
  - {name: denied, match: {path: /denied}, key: [user], fail_mode: closed, limits: [{algorithm: token_bucket, rate: 1/366d}]}
  - {name: billed, match: {path: /billed}, key: [user], meter: true, limits: [{algorithm: fixed_window, rate: 100_000_000/366d}]}
