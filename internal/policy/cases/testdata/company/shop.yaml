domain: shop
clients: {attribute: api_key}
templates:
  path: ["/v1/orders/{id}", "/v1/orders/{id}/lines", "/v1/search/**"]
policies:
  # Who asks: one policy of the group for each tier.
  - name: anonymous
    group: caller
    key: [{client_ip: [ipv4/24, ipv6/64]}]
    priority: -1
    limits: [{name: pace, algorithm: token_bucket, rate: 5/s, burst: 10}]
  - name: free
    group: caller
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 10/s, burst: 20}]
  - name: silver
    group: caller
    match: {client.tier: silver}
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 50/s, burst: 100}]
  - name: gold
    group: caller
    match: {client.tier: gold}
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 200/s, burst: 400}]
  - name: platinum
    group: caller
    match: {client.tier: platinum}
    key: []
    limits: unlimited
  - name: night-batch
    group: caller
    match: {client.tier: [silver, gold]}
    schedule: {days: Mon-Fri, hours: "22:00-06:00", zone: Europe/Berlin}
    priority: 1
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 1000/s, burst: 2000}]

  # What is asked for: one policy of the group for each endpoint.
  - name: reads
    group: endpoint
    match: {method: [GET, HEAD], path: /v1/orders/**}
    key: [api_key, {path: template}]
    limits: [{name: pace, algorithm: token_bucket, rate: 100/s, burst: 100}]
  - name: writes
    group: endpoint
    match: {method: [POST, PUT, DELETE], path: /v1/orders/**}
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 10/s, burst: 10}]
  - name: search
    group: endpoint
    match: {path: /v1/search/**}
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 20/s, burst: 20}]
  - name: search-in-sale
    group: endpoint
    match: {path: /v1/search/**}
    schedule: {dates: ["11-27", "12-24..12-26"], zone: Europe/Berlin}
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 5/s, burst: 5}]
  - name: search-beta
    group: endpoint
    match: {path: /v1/search/**}
    when: 'attr["x-beta"] == "1" && attr["client.tier"] in ["gold", "platinum"]'
    priority: 1
    key: [api_key]
    limits: [{name: pace, algorithm: token_bucket, rate: 200/s, burst: 200}]
  - name: login
    group: endpoint
    match: {method: POST, path: /login}
    key: [client_ip]
    limits: [{name: tries, algorithm: sliding_log, rate: 5/1m}]

  # The service as a whole.
  - name: service-cap
    group: service
    key: []
    limits: [{name: cap, algorithm: token_bucket, rate: 5000/s, burst: 5000}]
  - name: maintenance
    group: service
    schedule: {from: "2027-01-10T02:00:00Z", until: "2027-01-10T04:00:00Z"}
    priority: 1
    key: []
    limits: [{name: cap, algorithm: token_bucket, rate: 500/s, burst: 500}]
