#!/usr/bin/env bash
# Downloads ready-built tools to dist/ready. The Makefile takes them from there, which saves minutes of compiling.
# buf needs npm, and golangci-lint and helm need micromamba. The Makefile builds any tool that is missing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
ready=$PWD/dist/ready

# conda-forge does not have the version of deploy/helm/go.mod. The tests there still render the chart with that one.
helm_version=4.2.0

# pinned prints the version of a module in a module file, without its v.
pinned() { awk -v module="$2" '$1 == module { print substr($2, 2) }' "$1"; }

temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
rm -rf "$ready"
mkdir -p "$ready"

fetch_buf() {
	npm install --silent --ignore-scripts --prefix "$temp" "@bufbuild/buf@$(pinned tools/go.mod github.com/bufbuild/buf)" &&
		cp "$temp"/node_modules/@bufbuild/buf-*/bin/buf "$ready/"
}

# fetch_conda takes a program, its package and its version.
fetch_conda() {
	micromamba create --quiet --yes --prefix "$temp/$1" --channel conda-forge "$2=$3" && cp "$temp/$1/bin/$1" "$ready/"
}

fetch_buf || echo "buf will be built from source"
fetch_conda golangci-lint golangci-lint "$(pinned tools/lint/go.mod github.com/golangci/golangci-lint/v2)" ||
	echo "golangci-lint will be built from source"
fetch_conda helm kubernetes-helm "$helm_version" || echo "helm will be built from source"
ls "$ready"
