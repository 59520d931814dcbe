#!/usr/bin/env bash
# Prints the folder that has the types of Node.js, for tsc --typeRoots.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Debian's package nodejs has the types of Node.js. If another Node.js is installed, that package is unpacked in dist.
types=/usr/share/nodejs/@types
if [[ ! -d $types/node ]]; then
	types=$PWD/dist/node-types$types
	if [[ ! -d $types/node ]]; then
		version=$(apt-cache madison nodejs | awk '/dfsg/ && !found++ { print $3 }')
		[[ -n $version ]] || { echo "apt knows no nodejs of Debian: run apt-get update" >&2; exit 1; }
		mkdir -p dist/node-types
		(cd dist/node-types && apt-get download -qq "nodejs=$version" && dpkg-deb -x nodejs_*.deb . && rm nodejs_*.deb) >&2
	fi
fi
echo "$types"
