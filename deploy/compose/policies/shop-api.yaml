# What docker-compose.yml seeds an empty cluster with. Try it:
#   weir check shop-api client=acme path=/v1/orders/7
#   weir policy get shop-api > shop-api.yaml     then edit and weir policy apply shop-api.yaml
domain: shop-api
policies:
  - name: client-rate                   # every client: a steady pace, and a daily sum
    key: [client]
    limits:
      - {name: pace, algorithm: token_bucket, rate: 100/s, burst: 200}
      - {name: day, algorithm: sliding_window, rate: 100_000/day}
  - name: exports                       # two at a time, five minutes at most
    routes: [/v1/exports/**]
    key: [client]
    limits:
      - {name: running, algorithm: concurrency, permits: 2, ttl: 5m}
