# Static configuration for dynamic.yaml:
#
#   traefik --configFile traefik.yaml

global: {checkNewVersion: false, sendAnonymousUsage: false}

entryPoints:
  web:
    address: ":80"
    http: {maxHeaderBytes: 16384} # the question has all fields of the request, and a node reads at most 64 KiB
    # Behind a load balancer, switch on its PROXY protocol and this line. Otherwise all clients count as its address.
    # proxyProtocol: {trustedIPs: [10.0.0.0/8]}
  # Traefik alone calls the others. The first two keep the X-Forwarded fields that forwardAuth sets.
  weir-open:
    address: "127.0.0.1:7080"
    forwardedHeaders: {trustedIPs: [127.0.0.1/32]}
  weir-closed:
    address: "127.0.0.1:7081"
    forwardedHeaders: {trustedIPs: [127.0.0.1/32]}
  allow:
    address: "127.0.0.1:7082"

ping:
  manualRouting: true

providers:
  file:
    filename: dynamic.yaml
