#!/usr/bin/env bash
# Checks a change before it is submitted: make check. It skips nothing, and ends at the first failure.
#
# The change is what differs from the last commit that HEAD shares with BASE, with uncommitted and new files.
# BASE is origin/main, or main in a clone without that branch.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
go=${GO:-go}

base=${BASE:-$(git rev-parse --quiet --verify origin/main || echo main)}
since=$(git merge-base "$base" HEAD) || { echo "make check: give the commit before your change, as in BASE=HEAD~1" >&2; exit 2; }
changed=$(git diff --name-only --no-renames "$since" && git ls-files --others --exclude-standard)

# step prints a title, runs a command, and prints how long that took.
step() {
	local began=$SECONDS
	printf '\n=== %s\n' "$1"
	"${@:2}"
	printf '=== %s: passed after %d s\n' "$1" $((SECONDS - began))
}

# changed_packages prints the packages of the main module that have a changed Go file.
changed_packages() {
	local module
	module=$("$go" list -m)
	comm -12 <("$go" list ./... | sort) <(sed -n "s|^|$module/|; s|/[^/]*\.go$||p" <<<"$changed" | sort -u)
}

# fault_tests runs one seed of each. The swarm keeps only one core busy, so the others run beside it.
fault_tests() {
	local run=("$go" test -tags slow -timeout=30m) code=0
	"${run[@]}" ./internal/test/swarm -run='^TestSwarm$' -args -swarm=1 &
	GOGC=400 "${run[@]}" ./cluster/internal/sim -run='^TestSim$' -args -seeds=1 || code=$?
	"${run[@]}" ./internal/test/fleet -run='^TestFleet(Stateless)?Swarm$' -args -fleets=1 || code=$?
	wait $! || code=$?
	return "$code"
}

step tests "$go" test -timeout=15m ./...
step linter make lint-go LINTED=.
ran="tests, linter"

read -ra packages <<<"$(changed_packages | xargs)"
if ((${#packages[@]} > 0)); then
	step "race detector" env CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 "$go" test -race -vet=off -timeout=40m "${packages[@]}"
	ran+=", race detector"
fi

if grep -qE '^(cluster|bucket|policystore|node)/' <<<"$changed"; then
	step "simulator, swarm and fleets" fault_tests
	ran+=", simulator, swarm, fleets"
fi
printf '\nthe change since %.8s has passed after %d s: %s\n' "$since" "$SECONDS" "$ran"
