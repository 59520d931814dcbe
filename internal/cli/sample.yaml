# Sample policies of a fresh node. Try them:
#   weir check demo user=alice path=/v1/orders
#   weir policy get demo > demo.yaml     then edit and weir policy apply demo.yaml
domain: demo
policies:
  - name: per-user                      # everyone: a steady pace with room for bursts, and a daily sum
    key: [user]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 5/s, burst: 10}
      - {name: day, algorithm: fixed_window, rate: 1000/day}
  - name: login                         # guessing passwords is slow work
    match: {path: /login}
    key: [user]
    partition_mode: balanced            # a network split gives few further tries
    limits:
      - {name: tries, algorithm: sliding_log, rate: 5/1m}
  - name: exports                       # two at a time, five minutes at most
    match: {path: /v1/exports/**}
    key: [user]
    limits:
      - {name: running, algorithm: concurrency, permits: 2, ttl: 5m}
  - name: per-user-tighter              # what a tighter pace would have denied
    mode: shadow
    key: [user]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 2/s, burst: 4}
