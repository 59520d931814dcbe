#!/usr/bin/env bash
# Builds the Python wheel and the npm archive: build.sh OUT [VERSION]
# It needs Python 3.15 with pip, and Node.js 26 with npm. They fetch setuptools and TypeScript.
set -euo pipefail
mkdir -p "${1:?give the folder for the packages}"
out=$(cd "$1" && pwd)
version=${2:-0.0.0}
version=${version#v}
cd "$(dirname "${BASH_SOURCE[0]}")"
python=${PYTHON:-python3}

if ! type npm >/dev/null || ! "$python" -c 'import pip'; then
	echo "sdk/build.sh: install Python with pip, and Node.js with npm" >&2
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
sed -e "s/^version = .*/version = \"$python_version\"/" -e 's/"setuptools>=.*"/"setuptools==84.2.1"/' \
	python/pyproject.toml >"$work/python/pyproject.toml"
chmod -R u=rwX,go=rX "$work/python"
"$python" -m pip wheel --quiet --no-deps --wheel-dir "$out" "$work/python"

cp -R ../LICENSE node/{README.md,package-lock.json,tsconfig.json,src} "$work/node"
sed "s/\"version\": \"0.0.0\"/\"version\": \"$version\"/" node/package.json >"$work/node/package.json"
cd "$work/node"
export npm_config_update_notifier=false
npm ci --loglevel=error --include=dev --prefer-offline --ignore-scripts --no-audit --no-fund >/dev/null
node_modules/.bin/tsc
npm pack --silent --ignore-scripts --pack-destination "$out" >/dev/null
