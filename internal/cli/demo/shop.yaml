# What `weir demo --serve` applies after the demo: the limits of a web shop.
domain: shop
policies:
  - name: per-address
    key: [client_ip]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 20/s, burst: 60}
  - name: login
    match: {path: /login}
    key: [client_ip]
    partition_mode: balanced
    limits:
      - {name: tries, algorithm: sliding_log, rate: 20/1m}
  - name: search
    match: {path: /search}
    key: [user]
    limits:
      - {name: window, algorithm: sliding_window, rate: 60/10s}
  - name: checkout
    match: {path: /checkout}
    key: [user]
    limits:
      - {name: window, algorithm: fixed_window, rate: 30/1m}
  - name: api
    match: {path: /api/**}
    key: [user]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 12/s, burst: 40}
  - name: api-tighter
    match: {path: /api/**}
    key: [user]
    mode: shadow
    limits:
      - {name: pace, algorithm: token_bucket, rate: 4/s, burst: 20}
