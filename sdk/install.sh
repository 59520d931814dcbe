#!/usr/bin/env bash
# Installs the runtimes, frameworks and linters that test the SDKs into dist/sdk-tools, and prints that folder.
# It needs micromamba, and does nothing while the versions here and in sdk/test/pins stay the same.
#
#   newest         Node.js, and Python with the frameworks of newest.txt
#   oldest         a virtual environment of the same Python with the frameworks of oldest.txt
#   node_modules   the packages of package.json
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
tools=$PWD/dist/sdk-tools
pins=$PWD/sdk/test/pins

install() {
	rm -rf "$tools"
	mkdir -p "$tools"
	echo 'module tools' >"$tools/go.mod" # keeps the folder out of ./...
	micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$tools/newest" \
		python=3.15.1 nodejs=26.10.0 uv=0.12.21
	export PATH=$tools/newest/bin:$PATH
	cp "$pins"/package{,-lock}.json "$tools"
	(cd "$tools" && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund --no-update-notifier) &
	trap wait EXIT
	uv venv --quiet --python "$tools/newest/bin/python" "$tools/oldest"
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
