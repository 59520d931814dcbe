# Three regions of one node each, which count one global policy together:
#
#   make regions-image && docker-compose -p regions -f deploy/compose/regions.yml up -d
#   weir regions                                        the other two regions, after a few seconds
#   weir check shop client=acme --hits 400              spend in eu
#   weir check shop client=acme --addr 127.0.0.1:7270   ap has counted it
#
#          gRPC             HTTP             round trip
#   eu     127.0.0.1:7070   127.0.0.1:7072   80 ms to us
#   us     127.0.0.1:7170   127.0.0.1:7172   200 ms to ap
#   ap     127.0.0.1:7270   127.0.0.1:7272   140 ms to eu
#
# All traffic between regions passes the service `distance`, which delays it. That service also runs
# `weir regions invite` and `weir regions join` for each pair. Pause it to cut the regions apart.
#
# Regions always talk over TLS. Clients need no credentials here, so keep their ports on loopback.
version: "3.8"

x-container: &container
  image: ${WEIR_IMAGE:-weir:dev}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  command: [serve, --insecure, "--region-addr=:7073", --policies=/etc/weir/shop.yaml, --bucket-memory=256MiB]

services:
  eu:
    <<: *node
    hostname: eu
    ports: ["127.0.0.1:7070:7070", "127.0.0.1:7072:7072"]
    volumes: ["eu-data:/data", "./regions-policy.yaml:/etc/weir/shop.yaml:ro"]

  us:
    <<: *node
    hostname: us
    ports: ["127.0.0.1:7170:7070", "127.0.0.1:7172:7072"]
    volumes: ["us-data:/data", "./regions-policy.yaml:/etc/weir/shop.yaml:ro"]

  ap:
    <<: *node
    hostname: ap
    ports: ["127.0.0.1:7270:7070", "127.0.0.1:7272:7072"]
    volumes: ["ap-data:/data", "./regions-policy.yaml:/etc/weir/shop.yaml:ro"]

  distance:
    <<: *container
    entrypoint: [/distance, "eu,us,80ms", "eu,ap,140ms", "us,ap,200ms"]
    healthcheck: {disable: true}
    depends_on: [eu, us, ap]
    volumes: [{type: bind, source: ../../dist/distance, target: /distance, read_only: true}]

volumes:
  eu-data: {}
  us-data: {}
  ap-data: {}
