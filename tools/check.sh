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

step tests "$go" test -timeout=15m ./...
step linter make lint-go LINTED=.
ran="tests, linter"

read -ra packages <<<"$(changed_packages | xargs)"
if ((${#packages[@]} > 0)); then
	step "race detector" env CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 "$go" test -race -vet=off -timeout=40m "${packages[@]}"
	ran+=", race detector"
fi

if grep -qE '^(cluster|bucket|policystore|node)/' <<<"$changed"; then
	step simulator env GOGC=400 "$go" test -tags slow ./cluster/internal/sim -run='^TestSim$' -args -seeds=1
	step swarm "$go" test -tags slow ./internal/test/swarm -run='^TestSwarm$' -timeout=30m -args -swarm=1
	step fleet "$go" test -tags slow ./internal/test/fleet -run='^TestFleet(Stateless)?Swarm$' -timeout=30m -args -fleets=1
	ran+=", simulator, swarm, fleet"
fi
printf '\nthe change since %.8s has passed after %d s: %s\n' "$since" "$SECONDS" "$ran"
