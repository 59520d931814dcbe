# The .deb and the .rpm. build.sh runs nfpm in a directory that holds the files of a Linux archive.
name: weir
version: ${VERSION}
release: "1"
arch: ${ARCH}
platform: linux
section: net
maintainer: The weir authors
homepage: https://github.com/weir-io/weir
license: Apache-2.0
description: |-
  Clustered rate limiter with no central store
  Services ask any node over gRPC, HTTP or the Redis protocol, or through
  a proxy. The node that owns the key decides.

contents:
  - {src: weir, dst: /usr/bin/weir}
  - {src: systemd/weir.service, dst: /usr/lib/systemd/system/weir.service}
  - {src: systemd/weir.yaml, dst: /etc/weir/weir.yaml, type: config|noreplace}
  - {src: systemd/weir-proxy.service, dst: /usr/lib/systemd/system/weir-proxy.service}
  - {src: systemd/proxy.yaml, dst: /etc/weir/proxy.yaml, type: config|noreplace}
  - {src: systemd/proxy.env, dst: /etc/weir/proxy.env, type: config|noreplace}
  - {dst: /etc/weir, type: dir}
  - {dst: /etc/weir/policies, type: dir}
  - {src: scripts/needrestart.conf, dst: /etc/needrestart/conf.d/weir.conf, type: config, packager: deb}
  # Not in /usr/share/doc, which minimal systems leave out.
  - {src: systemd/cluster.yaml, dst: /usr/share/weir/cluster.yaml}
  - {src: THIRD_PARTY_NOTICES, dst: /usr/share/weir/THIRD_PARTY_NOTICES}
  - {dst: /usr/share/weir, type: dir}
  - {src: README.md, dst: /usr/share/doc/weir/README.md}
  - {dst: /usr/share/doc/weir, type: dir}
  - {src: LICENSE, dst: /usr/share/doc/weir/copyright, packager: deb}
  - {src: LICENSE, dst: /usr/share/doc/weir/LICENSE, type: license, packager: rpm}
  - {src: completions/weir.bash, dst: /usr/share/bash-completion/completions/weir}
  - {src: completions/weir.fish, dst: /usr/share/fish/vendor_completions.d/weir.fish}
  - {src: completions/_weir, dst: /usr/share/zsh/vendor-completions/_weir, packager: deb}
  - {src: completions/_weir, dst: /usr/share/zsh/site-functions/_weir, packager: rpm}

scripts:
  postinstall: scripts/postinstall.sh
  preremove: scripts/preremove.sh
  postremove: scripts/postremove.sh

overrides:
  deb:
    depends: [passwd]

rpm:
  buildhost: localhost
  requires:
    post: [/usr/sbin/useradd]
