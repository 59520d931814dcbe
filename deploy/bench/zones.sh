#!/usr/bin/env bash
# Runs a benchmark in a network namespace that has a round trip of about 1 ms to a second one. BENCH_FAR_ZONE names the
# second. Their addresses are 10.77.0.1 and 10.77.0.2. It needs Linux, root, and Debian's vde-switch and vde-wirefilter.
set -euo pipefail
if ((EUID != 0)) || ! command -v ip vde_switch >/dev/null || ! command -v wirefilter >/dev/null; then
	echo "skipped the figures for a round trip of 1 ms: they need root, iproute2, vde-switch and vde-wirefilter"
	exit
fi
near=weir-near-$$ far=weir-far-$$ dir=$(mktemp -d)
cleanup() {
	ip netns pids "$far" | xargs -r kill
	ip netns delete "$near"
	ip netns delete "$far"
	rm -rf "$dir"
}
trap cleanup EXIT
ip netns add "$near"
ip netns add "$far"

await() {
	for _ in {1..100}; do
		if "$@" >/dev/null 2>&1; then return; fi
		sleep 0.1
	done
	"$@"
}

# Both programs end when their standard input does.
mkfifo "$dir/input"
exec 3<>"$dir/input"
ip netns exec "$far" vde_switch --hub --tap near0 --sock "$dir/switch" <&3 &>/dev/null &
await test -S "$dir/switch/ctl"
ip netns exec "$far" wirefilter -v "$dir/switch:tap://far0" -d LR1 <&3 &>/dev/null &
await ip -n "$far" link show far0
ip -n "$far" link set near0 netns "$near"
ip -n "$near" address add 10.77.0.1/24 dev near0
ip -n "$far" address add 10.77.0.2/24 dev far0
for link in lo near0; do ip -n "$near" link set "$link" up; done
for link in lo far0; do ip -n "$far" link set "$link" up; done

BENCH_FAR_ZONE=$far ip netns exec "$near" "$@"
