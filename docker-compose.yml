# Three nodes of weir on one machine, each in a container of its own:
#
#   make image && docker-compose up -d      start them; `docker-compose ps` shows when all are healthy
#   weir check shop-api client=acme path=/v1/orders/7 --addr 127.0.0.1:7170
#   docker-compose --profile sidecar up -d  also two web servers behind sidecars, at 127.0.0.1:8100 and :8200
#   docker-compose logs -f n2               what a node says
#   docker-compose down                     stop; the volumes stay (down -v: forget the cluster too)
#
#            gRPC             HTTP             to reach it
#   n1       127.0.0.1:7070   127.0.0.1:7072   any of the three answers for all
#   n2       127.0.0.1:7170   127.0.0.1:7172
#   n3       127.0.0.1:7270   127.0.0.1:7272
#
# Two networks. Nodes talk among themselves over `peers` alone: gossip and the peer
# listener are bound to the node's address there and to no other, that address is what
# they advertise, and the names n1, n2, n3 stand for it in every container, whatever
# Docker's DNS says. So a cut of `peers` cuts the node off from its peers and leaves
# its clients, who come in over `clients`, where they are:
#
#   docker network disconnect weir_peers $(docker-compose ps -q n3)
#   docker network connect --ip 10.30.71.13 weir_peers $(docker-compose ps -q n3)
#
# (`weir` stands for the project's name: the folder's, or what -p says.)
#
# Nothing is encrypted (each node sets WEIR_INSECURE): ports are published on loopback and `peers`
# has no way out of this machine. Keep both so, or add docker-compose.secure.yml, the secure profile.
version: "3.8"

x-node: &node
  image: ${WEIR_IMAGE:-weir:dev}
  command:
    - serve
    # The first start: three fresh nodes wait for each other and found the cluster.
    # Later starts find it in /data and ignore the number.
    - --bootstrap-expect=3
    - --join=n1:7946,n2:7946,n3:7946
    # Seeds an empty cluster, once. From then on: weir policy apply.
    - --policies=/etc/weir/policies
    - --bucket-memory=256MiB
    # A proxy on this machine comes in from Docker's gateway, which has a private address. If it were
    # not trusted to name its clients, all of them would share one limit.
    - --trusted-proxies=${WEIR_TRUSTED_PROXIES:-loopback,private}
  extra_hosts:
    - n1:${WEIR_PEERS_NET:-10.30.71}.11
    - n2:${WEIR_PEERS_NET:-10.30.71}.12
    - n3:${WEIR_PEERS_NET:-10.30.71}.13
    - redis:${WEIR_PEERS_NET:-10.30.71}.20
  # Healthy is ready: policies and a table that names the node are applied. Docker
  # restarts what ends, not what is unhealthy: a node cut off heals by itself.
  healthcheck:
    test: ["CMD", "/weir", "healthcheck"]
    interval: 3s
    timeout: 3s
    retries: 3
    start_period: 30s
  # Comes back after a crash and with the engine, not after `docker stop` or `kill`.
  restart: unless-stopped
  # A node drains for up to 30 s when it is told to stop.
  stop_grace_period: 40s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

# A small service that knows nothing of weir. It listens on loopback, so only its sidecar reaches it.
x-hello: &hello
  image: ${HELLO_IMAGE:-python:3.15-alpine}
  profiles: [sidecar]
  command: python3 -m http.server 8080 --bind 127.0.0.1 --directory /var/lib/hello
  volumes: ["./deploy/compose/hello:/var/lib/hello:ro"]
  networks: [clients]
  init: true # as process 1, Python would ignore SIGTERM
  user: "65532"
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# A sidecar shares the network of its service, which therefore publishes the sidecar's port. The image has the health check.
x-sidecar: &sidecar
  image: ${WEIR_IMAGE:-weir:dev}
  profiles: [sidecar]
  command:
    - proxy
    - --listen=:8000
    - --upstream=http://127.0.0.1:8080
    - --addr=n1:7070,n2:7070,n3:7070
    - --domain=hello
    - "--attribute=user=basic:"
    # Clients connect directly. Behind a load balancer, give its network.
    - --trusted-proxies=
  restart: unless-stopped
  # Requests in flight get 20 s.
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  n1:
    <<: *node
    hostname: n1
    environment:
      WEIR_NODE_ID: n1
      WEIR_ADVERTISE: ${WEIR_PEERS_NET:-10.30.71}.11
      WEIR_PEER_ADDR: ${WEIR_PEERS_NET:-10.30.71}.11:7071
      WEIR_GOSSIP_ADDR: ${WEIR_PEERS_NET:-10.30.71}.11:7946
      WEIR_SNAPSHOT: ${WEIR_SNAPSHOT:-}
      WEIR_INSECURE: "true"
    networks:
      clients: {}
      peers: {ipv4_address: "${WEIR_PEERS_NET:-10.30.71}.11"}
    ports: ["127.0.0.1:7070:7070", "127.0.0.1:7072:7072"]
    volumes: ["n1-data:/data", "./deploy/compose/policies:/etc/weir/policies:ro"]

  n2:
    <<: *node
    hostname: n2
    environment:
      WEIR_NODE_ID: n2
      WEIR_ADVERTISE: ${WEIR_PEERS_NET:-10.30.71}.12
      WEIR_PEER_ADDR: ${WEIR_PEERS_NET:-10.30.71}.12:7071
      WEIR_GOSSIP_ADDR: ${WEIR_PEERS_NET:-10.30.71}.12:7946
      WEIR_SNAPSHOT: ${WEIR_SNAPSHOT:-}
      WEIR_INSECURE: "true"
    networks:
      clients: {}
      peers: {ipv4_address: "${WEIR_PEERS_NET:-10.30.71}.12"}
    ports: ["127.0.0.1:7170:7070", "127.0.0.1:7172:7072"]
    volumes: ["n2-data:/data", "./deploy/compose/policies:/etc/weir/policies:ro"]

  n3:
    <<: *node
    hostname: n3
    environment:
      WEIR_NODE_ID: n3
      WEIR_ADVERTISE: ${WEIR_PEERS_NET:-10.30.71}.13
      WEIR_PEER_ADDR: ${WEIR_PEERS_NET:-10.30.71}.13:7071
      WEIR_GOSSIP_ADDR: ${WEIR_PEERS_NET:-10.30.71}.13:7946
      WEIR_SNAPSHOT: ${WEIR_SNAPSHOT:-}
      WEIR_INSECURE: "true"
    networks:
      clients: {}
      peers: {ipv4_address: "${WEIR_PEERS_NET:-10.30.71}.13"}
    ports: ["127.0.0.1:7270:7070", "127.0.0.1:7272:7072"]
    volumes: ["n3-data:/data", "./deploy/compose/policies:/etc/weir/policies:ro"]

  hello1:
    <<: *hello
    ports: ["127.0.0.1:8100:8000"]

  sidecar1:
    <<: *sidecar
    network_mode: service:hello1
    volumes: ["sidecar1-rules:/data"]

  hello2:
    <<: *hello
    ports: ["127.0.0.1:8200:8000"]

  sidecar2:
    <<: *sidecar
    network_mode: service:hello2
    volumes: ["sidecar2-rules:/data"]

  redis:
    image: ${REDIS_IMAGE:-redis:7}
    profiles: [redis]
    # What it keeps in memory is enough while it outlives the nodes; the file is for a restart.
    command: redis-server --maxmemory 256mb --maxmemory-policy noeviction --appendonly yes
    networks:
      peers: {ipv4_address: "${WEIR_PEERS_NET:-10.30.71}.20"}
    volumes: ["redis-data:/data"]
    restart: unless-stopped
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

networks:
  # Addresses are fixed because listeners are bound to them: a node that is cut off and
  # connected again must find its own. The range is none that Docker gives to networks
  # without one, as `clients`. Is it taken where you are? Set WEIR_PEERS_NET to another
  # /24, as WEIR_PEERS_NET=10.99.7
  peers:
    internal: true
    ipam:
      config:
        - subnet: ${WEIR_PEERS_NET:-10.30.71}.0/24
  clients: {}

volumes:
  n1-data: {}
  n2-data: {}
  n3-data: {}
  redis-data: {}
  # With its saved rules, a sidecar starts while no node responds.
  sidecar1-rules: {}
  sidecar2-rules: {}
