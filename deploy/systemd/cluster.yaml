# Settings of node a of three, with TLS, encrypted gossip, credentials and encrypted data. Copy
# this file to /etc/weir/weir.yaml before the node's first start. The lines marked "own" differ
# from node to node. weir serve --help lists all settings; its flags are spelt with underscores here.
data_dir: /var/lib/weir

node_id: a                         # own; the id in its certificate
bootstrap_expect: 3                # for the first start
join: [10.0.0.1:7946, 10.0.0.2:7946, 10.0.0.3:7946]
advertise: 10.0.0.1                # own
peer_addr: 10.0.0.1:7071           # own
gossip_addr: 10.0.0.1:7946         # own
grpc_addr: ":7070"                 # all addresses: weir auth bootstrap needs loopback
http_addr: ":7072"

auth: "on"
tls_ca: /etc/weir/keys/ca.crt
tls_cert: /etc/weir/keys/a.crt     # own
tls_key: /etc/weir/keys/a.key      # own
gossip_keys: /etc/weir/keys/gossip.keys
data_key: /etc/weir/keys/data.key

# policies: /etc/weir/policies     # seeds an empty cluster, once
# bucket_memory: 4GiB              # about 10M buckets for each GiB
