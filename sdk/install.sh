#!/usr/bin/env bash
# Installs the runtimes, frameworks and linters that test the SDKs into dist/sdk-tools, and prints that folder.
# It needs micromamba, and does nothing while the versions here and in sdk/test/pins stay the same.
#
#   newest, oldest   Python with the frameworks of newest.txt or oldest.txt, and Node.js
#   node_modules     the packages of package.json
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
tools=$PWD/dist/sdk-tools
pins=$PWD/sdk/test/pins

install() {
	rm -rf "$tools"
	mkdir -p "$tools"
	echo 'module tools' >"$tools/go.mod" # keeps the folder out of ./...
	local create=(micromamba create --quiet --yes --override-channels --channel conda-forge --prefix)
	"${create[@]}" "$tools/newest" python=3.15.1 nodejs=24.16.0 uv=0.12.21
	export PATH=$tools/newest/bin:$PATH
	cp "$pins"/package{,-lock}.json "$tools"
	(cd "$tools" && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund --no-update-notifier) &
	trap wait EXIT
	"${create[@]}" "$tools/oldest" python=3.11.17 nodejs=18.20.5
	for age in newest oldest; do
		uv pip install --quiet --no-deps --python "$tools/$age/bin/python" --requirement "$pins/$age.txt"
	done
	wait $!
}

wanted=$(cat sdk/install.sh "$pins"/{newest.txt,oldest.txt,package-lock.json} | cksum)
if [[ $(cat "$tools/installed" 2>/dev/null) != "$wanted" ]]; then
	command -v micromamba >/dev/null || { echo "sdk/install.sh: install micromamba, which fetches Python and Node.js" >&2; exit 2; }
	install >&2
	echo "$wanted" >"$tools/installed"
fi
echo "$tools"
