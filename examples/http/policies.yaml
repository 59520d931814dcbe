domain: shop-api
policies:
  - name: client-rate
    routes: [/v1/orders/**]
    key: [client]
    limits:
      - {name: pace, algorithm: sliding_log, rate: 3/m}
