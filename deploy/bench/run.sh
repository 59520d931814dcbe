#!/usr/bin/env bash
# Measures nodes that run as processes of their own, on addresses of 127.77.0.0/22 (Linux).
#
#   run.sh cores WEIR        checks/s of one node with 1, 2, 4 and more cores
#   run.sh envoy WEIR CONSTANT ENVOY
#                            requests through Envoy with its own limiter, a constant answer, one node and three
#   run.sh security WEIR     checks/s with and without credentials and TLS
#
# ROUNDS (3) and DURATION (2s; for security 1s) say how long.
set -euo pipefail
files=$(dirname "${BASH_SOURCE[0]}")
policies=$files/policies.yaml
keys=20000
net=127.77.0
temp=$(mktemp -d)
pids=()

stop() {
	local pid
	for pid in "${pids[@]}"; do { kill -9 "$pid" && wait "$pid"; } 2>/dev/null || true; done
	pids=()
	rm -rf "${temp:?}"/*
}
trap 'stop; rmdir "$temp"' EXIT

# start WEIR N starts a cluster, and sets addrs to its gRPC addresses. If certs
# names a directory of weir cert, the nodes speak TLS.
start() {
	local i host join=() tls=() deadline=$((SECONDS + 20))
	if (($2 > 1)); then join=(--bootstrap-expect "$2" --join "$net.1:7946"); fi
	addrs=
	for i in $(seq "$2"); do
		host=$net.$i
		if [[ ${certs:-} ]]; then
			"$1" cert node --dir "$certs" --node-id "n$i" --host "$host" >/dev/null
			tls=(--tls-cert "$certs/n$i.crt" --tls-key "$certs/n$i.key" --gossip-keys "$certs/gossip.keys")
		fi
		"$1" serve --node-id "n$i" --data-dir "$temp/$i" --policies "$policies" \
			--grpc-addr "$host:7070" --peer-addr "$host:7071" --http-addr "$host:7072" --gossip-addr "$host:7946" \
			"${join[@]}" "${tls[@]}" >"$temp/$i.log" 2>&1 &
		pids+=($!)
		addrs+=${addrs:+,}$host:7070
	done
	for i in $(seq "$2"); do
		until "$1" healthcheck --http-addr "$net.$i:7072" >/dev/null 2>&1; do
			if ((SECONDS > deadline)); then cat "$temp/$i.log" >&2 && exit 1; fi
			sleep 0.2
		done
	done
	sleep 0.5 # replicas are filled
}

# figure NAME prints the whole part of the last number of that name in a report.
figure() { grep -oE "\"$1\": [0-9]+" | tail -1 | cut -d' ' -f2; }

# The node gets the first cores, and the generator the others. If none is left, they share all.
cores() {
	local all n node others threads generator bench http row='%5s %18s %10s %10s %12s\n'
	if ! command -v wrk >/dev/null; then echo "wrk is missing: install it" >&2 && exit 1; fi
	mapfile -t all < <(taskset -pc $$ | sed 's/.* //' | tr , '\n' | awk -F- '{ for (i = $1; i <= $NF; i++) print i }')
	printf "$row" cores "generator's cores" /v1/check unary 'batch 100'
	for _ in $(seq "${ROUNDS:-3}"); do
		for ((n = 1; n <= ${#all[@]}; n *= 2)); do
			node=${all[*]:0:n} others=${all[*]:n} threads=$((${#all[@]} - n))
			generator=$threads
			if ((threads == 0)); then others=$node threads=$n generator='the same'; fi
			taskset -pc "${node// /,}" $$ >/dev/null # what starts next inherits it
			start "$1" 1
			taskset -pc "${others// /,}" $$ >/dev/null
			http=$(wrk -t$((threads < n ? threads : n)) -c$((64 * n)) -d"${DURATION:-2s}" -s "$files/wrk.lua" \
				"http://$net.1:7072/v1/check" -- "$keys")
			if [[ $(tail -1 <<<"$http") == 0 ]]; then echo "calls of /v1/check have failed" >&2 && exit 1; fi
			bench=("$1" bench -o json --addr "$addrs" --connections $((4 * n)) --turns 1 --duration "${DURATION:-2s}")
			printf "$row" "$n" "$generator" "$(awk '/^Requests.sec/ { printf "%d", $2 }' <<<"$http")" \
				"$("${bench[@]}" --concurrency $((64 * n)) | figure checks_per_second)" \
				"$("${bench[@]}" --concurrency $((8 * n)) --mode batch --batch 100 | figure checks_per_second)"
			stop
		done
	done
}

# The nodes and the commands read WEIR_AUTH, WEIR_TLS_CA and WEIR_KEY.
security() {
	local nodes with certs bench row='%-9s %5s %10s %12s %12s\n'
	printf "$row" with nodes unary 'batch 100' 'batch 1000'
	for _ in $(seq "${ROUNDS:-3}"); do
		for nodes in 1 3; do
			for with in nothing key tls tls+key; do
				unset WEIR_AUTH WEIR_TLS_CA WEIR_KEY
				certs=
				if [[ $with == *key ]]; then export WEIR_AUTH=on; fi
				if [[ $with == tls* ]]; then
					certs=$temp/certs
					"$1" cert ca --dir "$certs" >/dev/null
					export WEIR_TLS_CA=$certs/ca.crt
				fi
				start "$1" "$nodes"
				if [[ $with == *key ]]; then
					WEIR_KEY=$("$1" auth bootstrap --addr "$net.1" 2>/dev/null)
					WEIR_KEY=$(WEIR_KEY=$WEIR_KEY "$1" auth key create --addr "$net.1" --name load --role limiter --domain bench 2>/dev/null)
					export WEIR_KEY
					sleep 0.5 # every node has the key
				fi
				bench=("$1" bench -o json --addr "$addrs" --connections $((6 / nodes)) --duration "${DURATION:-1s}")
				printf "$row" "$with" "$nodes" "$("${bench[@]}" | figure checks_per_second)" \
					"$("${bench[@]}" --mode batch --batch 100 | figure checks_per_second)" \
					"$("${bench[@]}" --mode batch --batch 1000 | figure checks_per_second)"
				stop
			done
		done
	done
}

# shellcheck source=deploy/bench/envoy/envoy.sh
source "$(dirname "${BASH_SOURCE[0]}")/envoy/envoy.sh"

if (($# < 2)) || [[ ! $1 =~ ^(cores|envoy|security)$ ]]; then
	echo "usage: $0 cores|envoy|security WEIR..." >&2
	exit 2
fi
"$@"
