# The secure profile: the three nodes of docker-compose.yml with TLS, encrypted gossip, credentials and encrypted data.
#
#   export COMPOSE_FILE=docker-compose.yml:docker-compose.secure.yml
#   make image && docker-compose up -d
#
# deploy/README.md goes on from there, with the first admin's key.
#
# Five short-lived containers run before the nodes. The first start makes all keys; every later `up` keeps them and
# renews the nodes' certificates. A node sees its own key, and never that of the authority.
version: "3.8"

x-once: &once
  image: ${WEIR_IMAGE:-weir:dev}
  network_mode: none
  healthcheck: {disable: true}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-done: &done {condition: service_completed_successfully}

x-secure: &secure
  WEIR_INSECURE: "false" # docker-compose.yml sets it
  WEIR_AUTH: "on"
  WEIR_TLS_CA: /keys/ca.crt
  WEIR_GOSSIP_KEYS: /keys/gossip.keys # writable, for weir cluster keys rotate
  WEIR_DATA_KEY: /data-key/data.key

services:
  ca:
    <<: *once
    command: cert ca --dir /data --keep
    volumes: ["ca:/data"]

  # One key for all, since each node reads the snapshots of the others.
  data-key:
    <<: *once
    command: cert key /data/data.key
    volumes: ["data-key:/data"]

  n1-cert:
    <<: *once
    command: cert node --dir /data --out /keys --node-id n1 --host n1
    volumes: ["ca:/data", "n1-keys:/keys"]
    depends_on: {ca: *done}

  n1:
    environment:
      <<: *secure
      WEIR_TLS_CERT: /keys/n1.crt
      WEIR_TLS_KEY: /keys/n1.key
    volumes: ["n1-keys:/keys", "data-key:/data-key:ro"]
    depends_on: {n1-cert: *done, data-key: *done}

  n2-cert:
    <<: *once
    command: cert node --dir /data --out /keys --node-id n2 --host n2
    volumes: ["ca:/data", "n2-keys:/keys"]
    depends_on: {ca: *done}

  n2:
    environment:
      <<: *secure
      WEIR_TLS_CERT: /keys/n2.crt
      WEIR_TLS_KEY: /keys/n2.key
    volumes: ["n2-keys:/keys", "data-key:/data-key:ro"]
    depends_on: {n2-cert: *done, data-key: *done}

  n3-cert:
    <<: *once
    command: cert node --dir /data --out /keys --node-id n3 --host n3
    volumes: ["ca:/data", "n3-keys:/keys"]
    depends_on: {ca: *done}

  n3:
    environment:
      <<: *secure
      WEIR_TLS_CERT: /keys/n3.crt
      WEIR_TLS_KEY: /keys/n3.key
    volumes: ["n3-keys:/keys", "data-key:/data-key:ro"]
    depends_on: {n3-cert: *done, data-key: *done}

volumes:
  ca: {}
  data-key: {}
  n1-keys: {}
  n2-keys: {}
  n3-keys: {}
