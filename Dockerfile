# One static binary and nothing else. Built by `make image` and `make release`, whose context holds
# the binary, the licences and an empty data directory. The images of the chaos tests have no notices.
FROM scratch
COPY LICENSE THIRD_PARTY_NOTICES* /
COPY weir /weir
# A volume mounted at one of these starts with that directory's owner.
COPY --chown=65532:65532 data /data
COPY --chown=65532:65532 data /keys
# weir demo keeps its nodes' data here.
COPY --chown=65532:65532 data /tmp
USER 65532:65532
VOLUME /data
# State is kept in /data. Clients are answered on all addresses of the container, so a node starts
# only with TLS and credentials, or if its user waives them. The addresses for other nodes stay on
# loopback until they are set, as docker-compose.yml does.
ENV WEIR_DATA_DIR=/data WEIR_GRPC_ADDR=:7070 WEIR_HTTP_ADDR=:7072
# The running command tells the health check of its state, whatever its flags are.
ENV WEIR_CONTAINER=true
# gRPC, peers, HTTP, gossip
EXPOSE 7070 7071 7072 7946/tcp 7946/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 CMD ["/weir", "healthcheck"]
ENTRYPOINT ["/weir"]
CMD ["serve"]
ARG VERSION=dev
ARG REVISION
ARG CREATED
LABEL org.opencontainers.image.title="weir" \
      org.opencontainers.image.description="A clustered rate limiter with no central store" \
      org.opencontainers.image.source="https://github.com/weir-io/weir" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION" \
      org.opencontainers.image.created="$CREATED"
