# What `weir demo` applies: one policy for each way to count, all under one domain, and
# one that only reports.
domain: demo
policies:
  - name: checkout
    match: {path: /checkout}
    key: [user]
    limits:
      - {name: window, algorithm: fixed_window, rate: 60/2s}
  - name: search
    match: {path: /search}
    key: [user]
    limits:
      - {name: window, rate: 240/2s}
  - name: login
    match: {path: /login}
    key: [user]
    partition_mode: balanced
    limits:
      - {name: tries, algorithm: sliding_log, rate: 25/3s}
  - name: api
    match: {path: /api/**}
    key: [user]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 40/s, burst: 80}
  - name: mail
    match: {path: /mail}
    key: [user]
    limits:
      - {name: queue, algorithm: leaky_bucket, rate: 30/s, burst: 20}
  - name: export
    match: {path: /export}
    key: [user]
    limits:
      - {name: running, algorithm: concurrency, permits: 2, ttl: 30s}
  - name: api-tighter
    match: {path: /api/**}
    key: [user]
    mode: shadow
    limits:
      - {name: pace, algorithm: token_bucket, rate: 15/s, burst: 30}
