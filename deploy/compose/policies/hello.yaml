# The limits of the profile sidecar of docker-compose.yml. docs/sidecar.md explains them.
domain: hello
policies:
  - name: address
    key: [client_ip]
    limits: [{rate: 60/min}]
  - name: user
    key: [user]
    limits: [{rate: 5/min}]
