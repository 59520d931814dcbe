#!/usr/bin/env bash
# Puts the programs of `make bench NAME=client` into dist/bench-client: a node and a caller, of this tree and of the last
# release. It needs bin/weir and that release's commit. An argument names the release's binary, which saves its build.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
out=$PWD/dist/bench-client
commit=$(awk '/^v/ { commit = $2 } END { print commit }' internal/test/compat/releases.txt)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
export CGO_ENABLED=0

mkdir -p "$out"
cp bin/weir "$out/weir"
"${GO:-go}" build -o "$out/caller" ./client/testdata/caller

git archive "$commit" | tar -x -C "$tree"
mkdir "$tree/caller"
cp client/testdata/caller/main.go "$tree/caller"
"${GO:-go}" build -C "$tree" -o "$out/released-caller" ./caller
if [[ ${1:-} ]]; then cp "$1" "$out/released-weir"; else "${GO:-go}" build -C "$tree" -o "$out/released-weir" ./cmd/weir; fi
