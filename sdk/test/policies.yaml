domain: site
clients: {attribute: user}
policies:
  - {name: two, match: {path: [/two, /two/**, /café]}, key: [user], limits: [{algorithm: sliding_log, rate: 2/1h}]}
  - {name: address, match: {path: /address}, key: [user, client_ip], limits: [{algorithm: sliding_log, rate: 1/1h}]}
  - name: closed
    match: {path: [/closed/**, /health, /**/*.zip, /projects/*/export, /files/*.json]}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
  - {name: host, match: {host: closed.example}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: bots, match: {user: "bot*"}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: capitals, match: {path: /getReport}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - name: own
    match: {path: /own}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
    response: {status: 402, body: zahlen €, headers: {x-plan: free}}
  - name: several
    match: {path: /several}
    key: [user]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 3/s, burst: 1}
      - {name: hour, algorithm: token_bucket, rate: 10/1h}
      - {name: day, algorithm: fixed_window, rate: 100/24h, anchor: first_hit}
  - {name: trial, mode: shadow, match: {path: /several}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: twin, match: {path: /twin}, key: [user], limits: [{algorithm: sliding_log, rate: 2/1h}]}
  - {name: slot, match: {path: /slot}, key: [user], limits: [{algorithm: concurrency, permits: 1, ttl: 1h}]}
  - {name: brief, match: {path: /brief}, key: [user], limits: [{algorithm: concurrency, permits: 1, ttl: 3s}]}
  - {name: shaped, match: {path: /shaped}, key: [user], limits: [{algorithm: leaky_bucket, rate: 5/s, burst: 5}]}
  - name: budget
    match: {path: /budget}
    key: [user]
    meter: true
    limits: [{algorithm: fixed_window, rate: 100/24h, anchor: first_hit, cost: {attribute: tokens, required: false}}]
  - name: wallet
    match: {path: /wallet}
    key: [user]
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: tokens}}]
  - {name: fixed, match: {path: /fixed}, key: [user], limits: [{algorithm: sliding_log, rate: 1/1h, cost: 1}]}
---
domain: "*"
policies:
  - {name: twin, match: {path: /twin}, key: [user], limits: [{algorithm: sliding_log, rate: 5/1m}]}
---
domain: forms
policies:
  - {name: signup, match: {path: /users, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: users, match: {path: /users/*, method: GET}, key: [], limits: [{algorithm: token_bucket, rate: 1000/s}]}
  - {name: login, match: {path: /login/, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: reset, match: {path: /app/reset, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
---
domain: plans
policies:
  - {name: plan, key: [client], limits: [{name: budget, algorithm: fixed_window, rate: 100/month}]}
