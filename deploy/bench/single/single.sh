# shellcheck shell=bash disable=SC2154 # run.sh sets net, temp and pids
# The part of run.sh that measures the processor time of a server for one check a call. The servers have one core and
# the generators another. Each generator keeps 64 calls in flight, and prints how many were answered.
# CORES (0 1) names the two cores. wrk runs for DURATION, and the other generators send CALLS (100000) calls, or four times
# as many if calls share a connection.
#
# Calls that share a connection share system calls, in every server. So there is one table for each value of depth, the
# number of calls in flight on a connection, and a row is only compared with the script in its own table.
files=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
keys=20000

generate() { taskset -c "$generator_core" "$@"; }

over_http() { generate wrk -t1 -c64 -d"${DURATION:-2s}" -s "$files/wrk.lua" "${@:2}" "http://$1" -- $keys | tail -1; }

# redis-benchmark fails at the first error in an answer.
over_resp() {
	generate redis-benchmark -h "$net.1" -p "$1" -c $((64 / depth)) -P "$depth" -n "$calls" -r $keys -q "${@:2}" &>/dev/null &&
		echo "$calls"
}

# The message has the domain bench and one attribute or descriptor, whose key is always the same.
over_grpc() {
	printf '%b' "$2" >"$temp/message"
	generate h2load -c$((64 / depth)) -m"$depth" -n"$calls" -d "$temp/message" -H 'content-type: application/grpc' -H 'te: trailers' \
		"http://$net.1:7070/$1" | grep -oE '[0-9]+ succeeded' | cut -d' ' -f1
}

# ticks PIDS prints the processor time of some processes, whose ids are one argument.
ticks() { for pid in $1; do cat "/proc/$pid/stat"; done | awk '{ n += $14 + $15 } END { print n }'; }

# checks HOST prints how many checks a node has allowed.
checks() {
	curl -fsS --noproxy '*' -H "Authorization: Bearer $admin" "http://$1:7072/metrics" |
		awk '/^weir_checks_total.*"allowed"/ { n += $2 } END { printf "%d", n }'
}

# cost NAME PIDS HOST GENERATOR... records the microseconds that processes spend on a call. Unless HOST is -, the node
# there must have allowed as many checks as the generator counts.
cost() {
	local before=0 began answered spent
	if [[ $3 != - ]]; then before=$(checks "$3"); fi
	began=$(ticks "$2")
	answered=$("${@:4}") || answered=0
	spent=$(($(ticks "$2") - began))
	if ((answered == 0)) || { [[ $3 != - ]] && (($(checks "$3") - before < answered)); }; then
		echo "$1: calls have failed, or were not counted" >&2 && exit 1
	fi
	echo "$1|$((spent * 1000000000 / $(getconf CLK_TCK) / answered))" >>"$temp/costs-$depth"
}

# grpc_costs NODE CONSTANT records the costs of a constant answer, and of weir's two gRPC services.
grpc_costs() {
	if ! command -v h2load >/dev/null; then return; fi
	local check=(over_grpc weir.v1.Limiter/Check '\0\0\0\0\x11\n\x05bench\x12\x08\n\x03key\x12\x01k')
	net=127.77.3 cost 'grpc-go, a constant answer' "$2" - "${check[@]}"
	cost 'weir, gRPC' "$1" "$net.1" "${check[@]}"
	cost 'weir, Envoy' "$1" "$net.1" over_grpc envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit \
		'\0\0\0\0\x13\n\x05bench\x12\n\n\x08\n\x03key\x12\x01k'
}

# table DEPTH TITLE prints the median costs at a depth, and the rates relative to its first row.
table() {
	local name base='' cost row='%-44s %10s %22s\n'
	printf "\n$row" "$2" 'us a check' "rate / the script's"
	while read -r name; do
		cost=$(awk -F'|' -v name="$name" '$1 == name { print $2 / 1000 }' "$temp/costs-$1" | median)
		base=${base:-$cost}
		printf "$row" "$name" "$cost" "$(awk "BEGIN { printf \"%.2f\", $base / $cost }")"
	done < <(awk -F'|' '!seen[$1]++ { print $1 }' "$temp/costs-$1")
}

# start_replicated starts a Redis with the script and its replica, and sets replicated to both processes.
start_replicated() {
	mkdir "$temp/primary" "$temp/replica"
	redis-server --bind "$net.1" --port 6381 --save '' --dir "$temp/primary" --repl-diskless-sync-delay 0 >/dev/null &
	pids+=($!)
	redis-server --bind "$net.1" --port 6382 --save '' --dir "$temp/replica" --replicaof "$net.1" 6381 >/dev/null &
	pids+=($!)
	replicated=${pids[*]: -2}
	local deadline=$((SECONDS + 20))
	until [[ $(redis-cli -h "$net.1" -p 6381 info replication 2>/dev/null) == *state=online* ]]; do
		if ((SECONDS > deadline)); then echo "the replica of Redis has not connected" >&2 && exit 1; fi
		sleep 0.2
	done
	redis-cli -h "$net.1" -p 6381 script load "$(cat "$files/gcra.lua")" >/dev/null
}

single() {
	local tool cores generator_core node guarded three redis replicated constant nginx='' admin key script round depth calls
	for tool in taskset curl wrk redis-server redis-cli redis-benchmark; do
		if ! command -v $tool >/dev/null; then echo "$tool is missing: install it" >&2 && exit 1; fi
	done
	read -r -a cores <<<"${CORES:-0 1}"
	generator_core=${cores[1]}
	taskset -pc "${cores[0]}" $$ >/dev/null # the servers inherit it

	redis-server --bind "$net.1" --port 6379 --save '' --dir "$temp" >/dev/null &
	redis=$! && pids+=($!)
	start_replicated
	if command -v nginx >/dev/null; then
		nginx -p "$temp" -e stderr -c "$files/nginx.conf" &
		nginx=$! && pids+=($!)
	else
		echo "nginx is missing, so its row is left out" >&2
	fi
	if ! command -v h2load >/dev/null; then echo "h2load is missing, so the rows of gRPC are left out" >&2; fi
	"${2:?name the binary of internal/test/constantgrpc}" 127.77.3.1:7070 &
	constant=$! && pids+=($!)
	start "$1" 1
	node=${pids[-1]}
	mkdir "$temp/guarded" "$temp/three"
	WEIR_AUTH=on net=127.77.1 temp=$temp/guarded start "$1" 1
	guarded=${pids[-1]}
	net=127.77.2 temp=$temp/three start "$1" 3
	three=${pids[*]: -3}
	admin=$("$1" auth bootstrap --addr 127.77.1.1 2>/dev/null)
	key=$(WEIR_KEY=$admin "$1" auth key create --addr 127.77.1.1 --name load --role limiter --domain bench 2>/dev/null)
	script=$(redis-cli -h "$net.1" script load "$(cat "$files/gcra.lua")")

	for round in $(seq "${ROUNDS:-3}"); do
		depth=1 calls=${CALLS:-100000}
		cost 'Redis, the script' $redis - over_resp 6379 EVALSHA "$script" 1 gcra:__rand_int__ 1000000 1000000
		cost 'Redis, INCR' $redis - over_resp 6379 INCR count:__rand_int__
		if [[ $nginx ]]; then cost 'nginx, limit_req' $nginx - over_http "$net.1:8080/"; fi
		cost 'weir, /v1/check' "$node" "$net.1" over_http "$net.1:7072/v1/check"
		cost 'weir, /v1/check with an API key' "$guarded" 127.77.1.1 over_http 127.77.1.1:7072/v1/check -H "Authorization: Bearer $key"
		cost 'weir, /v1/decide' "$node" "$net.1" over_http "$net.1:7072/v1/decide?domain=bench&header.key=X-Key"
		cost 'weir, Redis protocol' "$node" "$net.1" over_resp 6380 CL.THROTTLE key:__rand_int__ 1000000 1000000 60
		grpc_costs "$node" $constant
		cost 'Redis and a replica, the script' "$replicated" - over_resp 6381 EVALSHA "$script" 1 gcra:__rand_int__ 1000000 1000000
		cost 'three nodes, /v1/check' "$three" 127.77.2.1 over_http 127.77.2.1:7072/v1/check
		cost 'three nodes, /v1/decide' "$three" 127.77.2.1 over_http '127.77.2.1:7072/v1/decide?domain=bench&header.key=X-Key'
		net=127.77.2 cost 'three nodes, Redis protocol' "$three" 127.77.2.1 \
			over_resp 6380 CL.THROTTLE key:__rand_int__ 1000000 1000000 60

		# h2load repeats one key, so the others do too. It is new in each round, so that its limit is never reached.
		depth=16 calls=$((4 * calls))
		cost 'Redis, the script' $redis - over_resp 6379 EVALSHA "$script" 1 "gcra:round-$round" 1000000 1000000
		cost 'Redis, INCR' $redis - over_resp 6379 INCR "count:round-$round"
		cost 'weir, Redis protocol' "$node" "$net.1" over_resp 6380 CL.THROTTLE "key:round-$round" 1000000 1000000 60
		grpc_costs "$node" $constant
	done

	table 1 '64 connections, one call on each'
	table 16 '4 connections, 16 calls on each, one key'
}
