#!/usr/bin/env bash
# Unpacks promtool from Debian's prometheus package for the tests of internal/test/monitoring, and installs nothing.
#
#   deploy/prometheus/fetch.sh [DIR]     default: dist/promtool, where the tests look
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
dir=$(realpath -m "${1:-$root/dist/promtool}")

temp=$(mktemp -d)
trap 'rm -rf "$temp"' EXIT
cd "$temp"
# From Debian 13 on, promtool is a package of its own.
apt-get download -qq promtool 2>/dev/null || apt-get download -qq prometheus
dpkg -x ./*.deb unpacked
install -D unpacked/usr/bin/promtool "$dir/promtool"
echo "promtool is in $dir"
