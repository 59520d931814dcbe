image: {repository: registry.example.com/weir, tag: "1.0"}
tls: {nodesSecret: nodes}
gossipKeysSecret: gossip
dataKeySecret: data-key
service: {redis: true}
trustedProxies: [10.42.0.0/16, loopback]
