# Settings of the node inside weir-proxy.service: /etc/weir/proxy.yaml. They are those of weir serve.
# The proxy's own flags are in /etc/weir/proxy.env.
data_dir: /var/lib/weir-proxy

# Beside weir.service, this node needs other ports. Commands then need --addr 127.0.0.1:7170.
# grpc_addr: 127.0.0.1:7170
# peer_addr: 127.0.0.1:7171
# http_addr: 127.0.0.1:7172
# gossip_addr: 127.0.0.1:7947
