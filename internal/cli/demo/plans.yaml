# What `weir demo --serve` applies too: the metered plans of a gateway for language models.
domain: llm
clients: {attribute: api_key}
policies:
  - name: starter
    id: plan
    group: plan
    key: [api_key]
    meter: {notify: [80%, 100%]}
    limits:
      - {name: pace, algorithm: token_bucket, rate: 60_000/m, cost: {attribute: tokens}}
      - {name: budget, algorithm: fixed_window, rate: 20_000_000/month, cost: {weights: {tokens: 10}, unit: microusd}}
  - name: pro
    id: plan
    group: plan
    match: {client.tier: pro}
    key: [api_key]
    meter: {notify: [80%, 100%]}
    limits:
      - {name: pace, algorithm: token_bucket, rate: 400_000/m, cost: {attribute: tokens}}
      - {name: budget, algorithm: fixed_window, rate: 200_000_000/month, cost: {weights: {tokens: 10}, unit: microusd}}
