# Traefik asks weir before each request: dynamic configuration for the file provider.
# traefik.yaml has the entry points. It needs Traefik 3.7.
# Change: the nodes' --http-addr (twice), the domain of your policies, the rule (twice) and your service.
# secure.yaml is this file for nodes with TLS and credentials.
#
# forwardAuth takes one address, so it asks Traefik itself, which chooses a node that is ready.
# Every denial is 429, so that a status from 502 to 504 can only mean a node that is dead, starting or overloaded.

http:
  middlewares:
    weir-open: # serves requests that get no verdict
      forwardAuth:
        address: "http://127.0.0.1:7080/v1/decide?domain=site&deny=429&header.api_key=X-Api-Key"
        trustForwardHeader: false # the client's own X-Forwarded-For is not believed
        maxResponseBodySize: 1048576 # bytes of a denial
    weir-closed: # refuses them with 503
      forwardAuth:
        address: "http://127.0.0.1:7081/v1/decide?domain=site&deny=429&header.api_key=X-Api-Key"
        trustForwardHeader: false
        maxResponseBodySize: 1048576
    no-body: # 0 would mean no limit
      buffering: {maxRequestBodyBytes: 1}
    no-script-name: # gunicorn would remove the value of SCRIPT_NAME from the front of the path
      headers:
        customRequestHeaders: {SCRIPT_NAME: ""}
    weir-reconnect: # repeats only checks that were not sent, so none counts twice
      retry: {attempts: 30} # under concurrent requests, round robin can choose a dead node several times in a row

  serversTransports:
    weir:
      forwardingTimeouts: {dialTimeout: 100ms, responseHeaderTimeout: 500ms}

  routers:
    shop:
      entryPoints: [web] # without this, a router also serves the internal entry points
      rule: "Host(`shop.example.com`)"
      middlewares: [weir-open] # or weir-closed
      service: shop
    shop-preflights: # a request with a body is not a CORS preflight, and a node does not see the body
      entryPoints: [web]
      rule: "Host(`shop.example.com`) && Method(`OPTIONS`) && HeaderRegexp(`Access-Control-Request-Method`, `.*`)"
      middlewares: [weir-open, no-body]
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
      middlewares: [no-script-name]
      loadBalancer:
        servers:
          - url: "http://127.0.0.1:8080"
    any-node:
      middlewares: [weir-reconnect]
      loadBalancer: &balancer
        serversTransport: weir
        healthCheck: {path: /readyz, interval: 1s, timeout: 500ms}
        servers:
          - url: "http://127.0.0.1:7072"
          - url: "http://127.0.0.1:7172"
          - url: "http://127.0.0.1:7272"
    first-node:
      loadBalancer:
        <<: *balancer
        servers:
          - url: "http://127.0.0.1:7072"
    other-nodes:
      loadBalancer:
        <<: *balancer
        servers:
          - url: "http://127.0.0.1:7172"
          - url: "http://127.0.0.1:7272"
    # A node that is starting or overloaded answers 503, and has not counted the request. The check then goes to the
    # first node, and then to another. The retry middleware could choose the same node each time.
    nodes:
      failover:
        service: any-node
        fallback: first-or-other
        errors: {status: ["503"]}
        healthCheck: {}
    first-or-other:
      failover:
        service: first-node
        fallback: other-nodes
        errors: {status: ["503"]}
        healthCheck: {}
    nodes-or-allow:
      failover:
        service: nodes
        fallback: allow # only recent versions of Traefik 3 accept ping@internal here
        errors: {status: ["502-504"]}
    allow:
      loadBalancer:
        servers:
          - url: "http://127.0.0.1:7082"
