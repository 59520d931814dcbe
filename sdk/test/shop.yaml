domain: shop
policies:
  - name: plan
    key: [customer]
    meter: true
    limits: [{name: money, algorithm: fixed_window, rate: 100_000_000/month, cost: {weights: {usd: 1000000}, unit: microusd}}]
  - {name: inner, match: {path: /export}, key: [], limits: [{algorithm: token_bucket, rate: 1000/s, cost: 1}]}
