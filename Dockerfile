# One static binary and nothing else. Built by `make image`, whose context holds the
# binary, the licence and an empty data directory:
#
#   CGO_ENABLED=0 go build -trimpath -tags timetzdata -ldflags '-s -w' -o dist/image/weir ./cmd/weir
#   docker build -t weir:dev -f Dockerfile dist/image
FROM scratch
COPY LICENSE /LICENSE
COPY weir /weir
# A volume mounted at one of these starts with that directory's owner.
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 data /keys
USER 65532:65532
VOLUME /data
# State is kept in /data. Clients are answered on all addresses of the container, which
# are reachable only through a published port or a network of Docker: hence WEIR_INSECURE.
# The addresses for other nodes stay on loopback until they are set, as docker-compose.yml
# does.
ENV WEIR_DATA_DIR=/data WEIR_GRPC_ADDR=:7070 WEIR_HTTP_ADDR=:7072 WEIR_INSECURE=true
# gRPC, peers, HTTP, gossip
EXPOSE 7070 7071 7072 7946/tcp 7946/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 CMD ["/weir", "healthcheck"]
ENTRYPOINT ["/weir"]
CMD ["serve"]
