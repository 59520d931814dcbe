domain: outage
templates:
  path: ["/items/{id}", "/items/{id}/parts/**"]
policies:
  - {name: api, match: {path: /api/**}, key: [client], meter: true, limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: health, group: api, priority: 1, match: {path: /api/health}, key: [], limits: unlimited}
  - {name: styles, group: api, priority: 1, match: {path: ["/api/**.css", "/api/free;v=1"]}, key: [], limits: unlimited}
  - {name: acme, group: api, match: {path: /api/**, client: acme}, key: [client], limits: [{algorithm: token_bucket, rate: 30/h}]}
  - {name: pages, match: {path: /pages/*}, key: [client, path], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: fixed, match: {path: /fixed}, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 5/366d}]}
  - {name: sliding, match: {path: /sliding}, key: [client], meter: true, limits: [{algorithm: sliding_window, rate: 5/h}]}
  - {name: pace, match: {path: /pace}, key: [client], meter: true, limits: [{algorithm: token_bucket, rate: 2/s}]}
  - {name: free, group: plan, match: {path: /plan/**, client.tier: free}, key: [client], limits: [{name: hour, algorithm: token_bucket, rate: 3/h}]}
  - {name: pro, group: plan, match: {path: /plan/**, client.tier: pro}, key: [client], limits: [{name: hour, algorithm: token_bucket, rate: 6/h}]}
  - name: wallet
    group: plan
    match: {path: /plan/**, client.tier: prepaid}
    key: [client]
    meter: true
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]
  - name: tokens
    match: {path: /tokens}
    key: [client]
    meter: true
    limits: [{algorithm: fixed_window, rate: 100/366d, cost: {attribute: tokens}}]
  - {name: heavy, match: {path: /heavy}, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 20/366d, cost: 4}]}
  - {name: cap, match: {path: /cap}, key: [], limits: [{algorithm: token_bucket, rate: 6/h}]}
  - {name: beta, match: {path: /plan/**}, when: 'attr["path"] == "/plan/beta"', key: [client], limits: [{algorithm: token_bucket, rate: 100/h}]}
  - {name: banned, match: {path: /plan/**, client.tier: banned}, key: [client], limits: [{algorithm: token_bucket, rate: 0/h}]}
  - {name: login, match: {path: /login}, key: [{client: [trim, lower]}], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: network, match: {path: /network}, key: [{client_ip: [ipv4/24, ipv6/64]}], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: address, match: {path: /address}, key: [client_ip], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: jobs, match: {path: /jobs}, key: [client], limits: [{algorithm: concurrency, permits: 2, ttl: 1h}]}
  - {name: short, match: {path: /short}, key: [client], limits: [{algorithm: concurrency, permits: 1, ttl: 3s}]}
  - {name: search, match: {path: /search}, key: [client], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: abuse, match: {path: /search}, when: 'attr["client"] == "abuser"', key: [client], limits: [{algorithm: token_bucket, rate: 1/h}]}
  - {name: outside, match: {path: /outside}, when: 'attr["client"] != "staff"', key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: small, match: {path: /tiers, client.tier: small}, key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: large, match: {path: /tiers, client.tier: large}, key: [client], limits: [{algorithm: token_bucket, rate: 4/h}]}
  - {name: throttled, match: {path: /slow, client.tier: throttled}, key: [client], limits: [{rate: 2/h}]}
  - {name: closed, match: {path: /fails/closed}, key: [client], fail_mode: closed, limits: [{rate: 5/h}]}
  - {name: strict, match: {path: /fails/strict}, key: [client], partition_mode: strict, limits: [{rate: 5/h}]}
  - {name: open, match: {path: /fails/open/*}, key: [client], fail_mode: open, meter: true, limits: [{rate: 2/h}]}
  - {name: beside, match: {path: /fails/open/beside}, key: [client], limits: [{rate: 4/h}]}
  - {name: scraper, group: networks, priority: 0, match: {path: /feed}, when: 'attr["client"] == "scraper"', key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: crawler, group: networks, priority: 1, match: {path: /feed}, when: 'attr["client"] == "crawler"', key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: spammer, group: networks, priority: 2, match: {path: /feed}, when: 'attr["client"] == "spammer"', key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: browse, group: site, routes: ["GET /site/search", "POST /site/upload"], key: [client], limits: [{algorithm: token_bucket, rate: 20/h}]}
  - {name: account, group: site, routes: ["POST /site/login", /site/reset], key: [client], limits: [{algorithm: token_bucket, rate: 3/h}]}
  - {name: site, group: site, routes: [/site/**], key: [client], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: verbs, match: {path: /verbs, method: PUT}, key: [client], limits: [{rate: 2/h}]}
  - {name: hosts, match: {path: /hosts, host: shop.example}, key: [client], limits: [{rate: 2/h}]}
  - {name: shop, group: shop, routes: [/shop/**, /shop/orders/new], key: [client], limits: [{algorithm: token_bucket, rate: 6/h}]}
  - {name: shop-orders, group: shop, routes: [/shop/orders/*], key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: repos, routes: ["/git/{owner}/x/{repo}/**"], key: [client, route.owner, route.repo], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: unmet, match: {path: /unmet}, key: [client], limits: [{rate: 2/h}]}
  - {name: basic, group: default, match: {path: /default}, key: [client], limits: [{rate: 3/h}]}
  - {name: gold, group: default, match: {path: /default, client.tier: gold}, key: [client], limits: [{rate: 7/h}]}
  - {name: slowed, group: default, match: {path: /default, client.tier: throttled}, key: [client], limits: [{rate: 1/h}]}
  - {name: any-key, group: keyed, match: {path: /keyed}, key: [client], limits: [{rate: 2/h}]}
  - {name: one-key, group: keyed, match: {path: /keyed, api_key: sk-one}, key: [client], limits: [{rate: 7/h}]}
  - {name: anonymous, match: {path: /anonymous}, when: 'attr["api_key"] == ""', key: [], limits: [{rate: 2/h}]}
  - {name: item, group: items, priority: 1, match: {path: /items/**}, key: [client, {path: template}], limits: [{rate: 2/h}]}
  - {name: items, group: items, match: {path: /items/**}, key: [client], limits: [{rate: 4/h}]}
  - {name: later, match: {path: /scheduled}, schedule: {from: 2200-01-01}, key: [client], limits: [{rate: 1/h}]}
  - {name: now, match: {path: /scheduled}, schedule: {from: 1990-01-01, until: 2200-01-01}, key: [client], limits: [{rate: 3/h}]}
  - {name: shadow, match: {path: /shadow/*}, mode: shadow, key: [client], meter: true, limits: [{rate: 5/h}]}
  - {name: export, match: {path: /files/*}, when: 'attr["path"].endsWith("export")', key: [client], limits: [{rate: 2/h}]}
  - {name: trial, match: {path: /kinds, api_key: sk-test-*}, key: [client], limits: [{rate: 2/h}]}
