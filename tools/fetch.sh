#!/usr/bin/env bash
# Downloads ready-built tools to dist/ready. The Makefile takes them from there, which saves minutes of compiling.
# buf needs npm, and helm needs micromamba. The Makefile builds any tool that is missing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
ready=$PWD/dist/ready

buf_version=$(awk '$1 == "github.com/bufbuild/buf" { print substr($2, 2) }' tools/go.mod)
# conda-forge does not have the version of deploy/helm/go.mod. The tests there still render the chart with that one.
helm_version=4.2.0

temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
rm -rf "$ready"
mkdir -p "$ready"

fetch_buf() {
	npm install --silent --ignore-scripts --prefix "$temp" "@bufbuild/buf@$buf_version" &&
		cp "$temp"/node_modules/@bufbuild/buf-*/bin/buf "$ready/"
}

fetch_helm() {
	micromamba create --quiet --yes --prefix "$temp/helm" --channel conda-forge "kubernetes-helm=$helm_version" &&
		cp "$temp/helm/bin/helm" "$ready/"
}

fetch_buf || echo "buf will be built from source"
fetch_helm || echo "helm will be built from source"
