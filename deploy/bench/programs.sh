#!/usr/bin/env bash
# Puts the programs of `make bench NAME=defaults` into dist/bench-defaults: a node, and a service with each SDK, of this tree and
# of the last release. It needs bin/weir, dist/weir-released, that release's commit, a JDK and what sdk/install.sh needs.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
root=$PWD
services=$root/internal/test/cost/testdata
commit=$(awk '/^v/ { commit = $2 } END { print commit }' internal/test/compat/releases.txt)
tools=$(sdk/install.sh)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export CGO_ENABLED=0

# build TREE WEIR OUT builds the services with the SDKs of a tree.
build() {
	rm -rf "$3"
	mkdir -p "$3"/{python,node_modules/weir-client}
	cp "$2" "$3/weir"
	"${GO:-go}" build -C "$1" -o "$3/service" "$services/goservice/main.go"

	"$1/sdk/build.sh" "$3/packages"
	python3 -m zipfile -e "$3"/packages/*.whl "$3/python"
	tar -xf "$3"/packages/*.tgz -C "$3/node_modules/weir-client" --strip-components=1
	ln -s "$tools/node_modules/redis" "$3/node_modules"
	cp "$services/service.cjs" "$3"

	"$1/sdk/java/build.sh" "$3/java"
	sdk/java/maven.sh --quiet --file sdk/java/bench/pom.xml \
		org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies "-DoutputDirectory=$3/java"
	javac -proc:none -cp "$3/java/*" -d "$3/java" "$services/Service.java"
}

[[ -d dist/proxies ]] || deploy/examples/fetch.sh
build "$root" bin/weir "$root/dist/bench-defaults/this"
if [[ $(cat dist/bench-defaults/released/commit 2>/dev/null) != "$commit $(cat "$services"/{*.*,goservice/*} | cksum)" ]]; then
	git archive "$commit" | tar -x -C "$work"
	build "$work" dist/weir-released "$root/dist/bench-defaults/released"
	echo "$commit $(cat "$services"/{*.*,goservice/*} | cksum)" >dist/bench-defaults/released/commit
fi
