#!/usr/bin/env bash
# Tests regions.yml from outside: the regions join, count together, and agree again after a cut with a restart in it.
# Run it with `make regions-test`. It removes its containers and volumes at the end.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

declare -A port=([eu]=7070 [us]=7170 [ap]=7270)
compose_command=(docker compose)
if command -v docker-compose >/dev/null; then compose_command=(docker-compose); fi
compose() { "${compose_command[@]}" -p weirregionstest -f deploy/compose/regions.yml "$@"; }

finish() {
	local code=$?
	if ((code != 0)); then compose logs --no-color --tail=30 || true; fi
	compose unpause distance >/dev/null 2>&1 || true
	compose down --volumes --timeout 5
	exit "$code"
}
trap finish EXIT

# at REGION ARGUMENT... runs weir against a region.
at() { dist/image/weir "${@:2}" --addr "127.0.0.1:${port[$1]}"; }

# await PATTERN REGION ARGUMENT... repeats a command until its output matches, for a minute at most.
await() {
	local out end=$((SECONDS + 60))
	until out=$(at "${@:2}" 2>&1) && [[ $out =~ $1 ]]; do
		((SECONDS < end)) || { echo "FAILED: ${*:2}: want $1 in: $out" >&2; exit 1; }
		sleep 0.25
	done
}
spend() { for region in eu us ap; do at "$region" check shop client=acme --hits 100; done; }
everywhere() { for region in eu us ap; do await "$1" "$region" check shop client=acme --peek -o json; done; }
in_sync() { for region in eu us ap; do await 'yes .* same .* yes .* same' "$region" regions; done; }

echo "== the regions join"
compose up -d
in_sync
await 'us +yes +[^ ]+ +[89][0-9]ms' eu regions
await 'ap +yes +[^ ]+ +1[45][0-9]ms' eu regions
await 'ap +yes +[^ ]+ +2[01][0-9]ms' us regions
at eu regions

echo "== they count together"
spend
everywhere '"remaining": 700'

echo "== a cut denies nobody"
compose pause distance
everywhere '"degraded": true'
spend
everywhere '"remaining": 600'
compose restart us
at eu regions

echo "== the counts are exact after it"
compose unpause distance
in_sync
everywhere '"remaining": 400'
echo "regions test passed"
