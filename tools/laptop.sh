#!/usr/bin/env bash
# Runs a command as on a developer's laptop: without root, with a private address, a long TMPDIR with a space, a small
# /dev/shm, a far time zone, and WEIR_ variables. A connection to WEIR_ADDR or to a default port of weir fails the run.
# The command has no network, so the modules are downloaded first. Without Linux's namespaces it runs plainly.
#
#   tools/laptop.sh go test ./...
set -euo pipefail
address=192.168.1.23

# set_up changes the new namespaces. Its argument is the folder that becomes TMPDIR.
set_up() {
	ip link set lo up
	ip link add wlan0 type veth peer name router
	ip address add $address/24 dev wlan0
	ip link set wlan0 up
	ip link set router up
	hostname Work-Laptop.local
	mount -t tmpfs -o size=64m tmpfs /dev/shm # too small for volume.InMemory, so data directories are in TMPDIR
	mount -t tmpfs tmpfs "$1"
}

if [[ ${1:-} == --inside ]]; then
	PATH=$PATH:/usr/sbin:/sbin set_up "$2"
	export TMPDIR=$2 TZ=Pacific/Kiritimati WEIR_ADDR=$address:7000 WEIR_KEY=not-for-tests WEIR_CONFIG=/not/for/tests.yaml
	# The new user has no privileges, but still owns the caller's files, such as Go's caches.
	exec unshare --map-user=1000 --map-group=1000 "${@:3}"
fi
if (($# == 0)); then
	echo "usage: tools/laptop.sh COMMAND [ARGUMENTS]" >&2
	exit 2
fi

root=$(dirname "${BASH_SOURCE[0]}")/..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# The path is the same in each run, because Go's cached results of tests depend on TMPDIR. Each run mounts its own tmpfs there.
temporary="${TMPDIR:-/tmp}/weir-laptop-$(id -u)/Application Support/temporary files of a user with a long name"
mkdir -p "$temporary"
inside=(unshare --map-root-user --net --mount --uts "$BASH" "${BASH_SOURCE[0]}" --inside "$temporary")

if ! "${inside[@]}" true; then
	echo "laptop.sh: the command runs plainly, because namespaces are not allowed here, or unshare or ip is missing" >&2
	"$@"
	exit
fi
go -C "$root" mod download
go -C "$root" build -o "$work/portguard" ./internal/test/portguard
echo "laptop.sh: running without root at $address" >&2
"${inside[@]}" "$work/portguard" :7000,:7070,:7071,:7072,:7073,:7946,:8000 "$@"
