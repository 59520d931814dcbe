# Traefik asks weir before each request: dynamic configuration for the file provider.
# traefik.yaml has the entry points. The tests parse both files and do not run Traefik.
# Change: the nodes' --http-addr, the domain of your policies, the rule and your service.
# secure.yaml is this file for nodes with TLS and credentials.
#
# forwardAuth takes one address, so it asks Traefik itself, which chooses a node that is ready.
# Requests that go to a dead node fail until the next health check has failed, also with weir-open.

http:
  middlewares:
    weir-open: # serves requests while no node is ready
      forwardAuth:
        address: "http://127.0.0.1:7080/v1/decide?domain=site&header.api_key=X-Api-Key"
        trustForwardHeader: false # the client's own X-Forwarded-For is not believed
    weir-closed: # refuses them with 503
      forwardAuth:
        address: "http://127.0.0.1:7081/v1/decide?domain=site&header.api_key=X-Api-Key"
        trustForwardHeader: false

  routers:
    shop:
      entryPoints: [web] # without this, a router also serves the internal entry points
      rule: "Host(`shop.example.com`)"
      middlewares: [weir-open] # or weir-closed
      service: shop
    weir-open:
      entryPoints: [weir-open]
      rule: "Path(`/v1/decide`)"
      service: nodes-or-allow
    weir-closed:
      entryPoints: [weir-closed]
      rule: "Path(`/v1/decide`)"
      service: nodes
    allow:
      entryPoints: [allow]
      rule: "Path(`/v1/decide`)"
      service: ping@internal # answers 200; noop@internal answers 418, which is a denial

  services:
    shop:
      loadBalancer:
        servers:
          - url: "http://127.0.0.1:8080"
    nodes:
      loadBalancer:
        healthCheck: {path: /readyz, interval: 1s, timeout: 500ms}
        servers:
          - url: "http://127.0.0.1:7072"
          - url: "http://127.0.0.1:7172"
          - url: "http://127.0.0.1:7272"
    nodes-or-allow:
      failover:
        service: nodes
        fallback: allow # only recent versions of Traefik 3 accept ping@internal here
    allow:
      loadBalancer:
        servers:
          - url: "http://127.0.0.1:7082"
