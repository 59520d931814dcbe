domain: "*"
policies:
  - name: platform-cap
    group: platform
    key: [domain]
    limits: [{name: cap, algorithm: token_bucket, rate: 100_000/s, burst: 100_000}]
  - name: crawlers
    group: platform
    match: {user_agent: "**bot**"}
    key: [client_ip]
    limits: [{name: pace, algorithm: token_bucket, rate: 1/s, burst: 1}]
