#!/usr/bin/env bash
# Lints the Python and Node.js examples, and checks their types. It needs Debian's flake8, mypy, eslint and
# node-typescript.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# Debian's package nodejs has the types of Node.js. If another Node.js is installed, that package is unpacked in dist.
types=/usr/share/nodejs/@types
if [[ ! -d $types/node ]]; then
	types=dist/node-types$types
	if [[ ! -d $types/node ]]; then
		version=$(apt-cache madison nodejs | awk '/dfsg/ && !found++ { print $3 }')
		[[ -n $version ]] || { echo "apt knows no nodejs of Debian: run apt-get update" >&2; exit 1; }
		mkdir -p dist/node-types
		(cd dist/node-types && apt-get download -qq "nodejs=$version" && dpkg-deb -x nodejs_*.deb . && rm nodejs_*.deb)
	fi
fi

export NODE_PATH=${NODE_PATH:-}:/usr/share/nodejs
flake8 --config examples/python/.flake8 examples/python internal/test/examples/testdata
mypy --strict --cache-dir dist/mypy examples/python
eslint --format=unix --max-warnings=0 --ext .cjs --config examples/node/.eslintrc.json examples/node internal/test/examples/testdata
tsc --allowJs --checkJs --strict --noEmit --skipLibCheck --target es2020 --module node16 --typeRoots "$types" --types node \
	examples/node/*.cjs
