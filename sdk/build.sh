#!/usr/bin/env bash
# Builds the Python wheel and the npm archive, without a registry: build.sh OUT [VERSION]
# It needs Debian's python3-pip, python3-setuptools, python3-wheel and node-typescript, and npm.
set -euo pipefail
mkdir -p "${1:?give the folder for the packages}"
out=$(cd "$1" && pwd)
version=${2:-0.0.0}
version=${version#v}
cd "$(dirname "${BASH_SOURCE[0]}")"
python=${PYTHON:-/usr/bin/python3}

if ! type tsc npm >/dev/null || ! "$python" -c 'import pip, wheel'; then
	echo "sdk/build.sh: install python3-pip, python3-setuptools, python3-wheel, node-typescript and npm" >&2
	exit 2
fi

# Python knows only these words for a pre-release. Any other becomes a development release.
python_version=$version
if [[ $version == *-* && ! $version =~ -(alpha|beta|rc)[.0-9]*$ ]]; then
	python_version=${version%%-*}.dev0+${version#*-}
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/python" "$work/node"

cp -R ../LICENSE python/{README.md,src} "$work/python"
sed "s/^version = .*/version = \"$python_version\"/" python/pyproject.toml >"$work/python/pyproject.toml"
chmod -R u=rwX,go=rX "$work/python"
"$python" -m pip wheel --quiet --no-index --no-deps --no-build-isolation --wheel-dir "$out" "$work/python"

cp ../LICENSE node/README.md "$work/node"
sed "s/\"version\": \"0.0.0\"/\"version\": \"$version\"/" node/package.json >"$work/node/package.json"
NODE_PATH=/usr/share/nodejs tsc --project node --typeRoots "$(./node-types.sh)" --outDir "$work/node/dist"
(cd "$work/node" && npm pack --silent --offline --no-update-notifier --ignore-scripts --pack-destination "$out" >/dev/null)
