#!/usr/bin/env bash
# Downloads ready-built tools to dist/ready. The Makefile takes them from there, which saves minutes of compiling.
# buf needs npm, and the others need micromamba. The Makefile builds buf and helm if they are missing.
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

# The tests of the chart run these. The package also has a kubelet, which they never start.
fetch_kubernetes() {
	micromamba create --quiet --yes --prefix "$temp/kubernetes" --channel conda-forge \
		kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 kubernetes-helm=3.19.0 &&
		mkdir "$ready/kubernetes" &&
		cp "$temp"/kubernetes/bin/{etcd,kube-apiserver,kube-controller-manager,kubectl,helm} "$ready/kubernetes/"
}

fetch_buf || echo "buf will be built from source"
fetch_helm || echo "helm will be built from source"
fetch_kubernetes || echo "the chart cannot be tested with an API server"
