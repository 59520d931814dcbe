# shellcheck shell=bash disable=SC2154 # run.sh sets net, temp, pids, files and keys
# The part of run.sh that measures requests through one Envoy with one worker. It has a listener for each limiter.
# wrk, Envoy and the limiters share all cores.
gateway=127.77.3.2
types=type.googleapis.com/envoy.extensions

# listener PORT FILTER prints a listener that answers the requests which the filter lets pass. The fault filter gives
# that answer, because Envoy asks no limiter for a route with a direct_response.
listener() {
	cat <<END
    - address: {socket_address: {address: $gateway, port_value: $1}}
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": $types.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: bench
                route_config: {virtual_hosts: [{name: all, domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: service}}]}]}
                http_filters:
                  - {name: limit, typed_config: {$2}}
                  - name: answer
                    typed_config: {"@type": $types.filters.http.fault.v3.HTTPFault, abort: {http_status: 200, percentage: {numerator: 100}}}
                  - {name: router, typed_config: {"@type": $types.filters.http.router.v3.Router}}
END
}

# local_filter prints the filter with which Envoy counts by itself, in one bucket for all keys.
local_filter() {
	echo "\"@type\": $types.filters.http.local_ratelimit.v3.LocalRateLimit, stat_prefix: bench," \
		'token_bucket: {max_tokens: 1000000, tokens_per_fill: 1000000, fill_interval: 1s},' \
		'filter_enabled: {default_value: {numerator: 100}}, filter_enforced: {default_value: {numerator: 100}}'
}

# asking_filter CLUSTER prints the filter that asks a cluster. A request without a verdict fails.
asking_filter() {
	echo "\"@type\": $types.filters.http.ratelimit.v3.RateLimit, domain: bench, timeout: 5s, failure_mode_deny: true," \
		'rate_limits: [{actions: [{request_headers: {header_name: x-key, descriptor_key: key}}]}],' \
		"rate_limit_service: {transport_api_version: V3, grpc_service: {envoy_grpc: {cluster_name: $1}}}"
}

# upstream NAME HOST... prints a cluster of gRPC servers.
upstream() {
	cat <<END
    - name: $1
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": $types.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      load_assignment:
        cluster_name: $1
        endpoints:
          - lb_endpoints:
END
	printf '              - endpoint: {address: {socket_address: {address: %s, port_value: 7070}}}\n' "${@:2}"
}

gateway_config() {
	cat <<END
admin: {address: {socket_address: {address: $gateway, port_value: 9901}}}
static_resources:
  listeners:
$(listener 8080 "$(local_filter)")
$(listener 8081 "$(asking_filter constant)")
$(listener 8082 "$(asking_filter one)")
$(listener 8083 "$(asking_filter three)")
  clusters:
    - name: service
$(upstream constant 127.77.3.1)
$(upstream one "$net.1")
$(upstream three 127.77.2.{1,2,3})
END
}

# passed prints how many requests Envoy's filters have let pass after a verdict.
passed() { curl -fsS --noproxy '*' "http://$gateway:9901/stats" | awk '/rate_?limit\.ok:/ { n += $2 } END { printf "%d", n }'; }

# counted HOST... prints how many checks the policy has allowed at some nodes. Without a host it prints Envoy's count.
counted() {
	if (($# == 0)); then passed; return; fi
	local host
	for host in "$@"; do curl -fsS --noproxy '*' "http://$host:7072/metrics"; done |
		awk '/^weir_checks_total.*"allowed".*"per-key"/ { n += $2 } END { printf "%d", n }'
}

# ticks PIDS prints the processor time of some processes, whose ids are one argument.
ticks() { for pid in $1; do cat "/proc/$pid/stat"; done | awk '{ n += $14 + $15 } END { print n }'; }

# through NAME PORT PIDS HOST... records the requests of one turn, and the microseconds that Envoy and the limiter's
# processes spend on each. The limiter must have counted every request.
through() {
	local before envoy_began began answered
	before=$(counted "${@:4}") envoy_began=$(ticks "$envoy") began=$(ticks "$3")
	answered=$(wrk -t1 -c64 -d"${DURATION:-2s}" -s "$files/wrk.lua" "http://$gateway:$2/" -- "$keys" | tail -1)
	if ((answered == 0 || $(counted "${@:4}") - before < answered)); then
		echo "$1: requests have failed, or were not counted" >&2 && exit 1
	fi
	local tick=$((1000000 / $(getconf CLK_TCK)))
	echo "$1|$round|$answered|$((($(ticks "$envoy") - envoy_began) * tick / answered))|$((($(ticks "$3") - began) * tick / answered))" \
		>>"$temp/turns"
}

# median prints the middle one of the numbers that it reads.
median() { sort -n | awk '{ n[NR] = $1 } END { printf "%.2f", (n[int((NR + 1) / 2)] + n[int(NR / 2) + 1]) / 2 }'; }

# turns NAME EXPRESSION prints the median of an expression of awk over a limiter's turns.
turns() {
	awk -F'|' -v name="$1" 'NR == FNR { if ($1 == "a constant answer") constant[$2] = $3; next } $1 == name { print '"$2"' }' \
		"$temp/turns" "$temp/turns" | median
}

# shellcheck disable=SC2016 # the expressions are awk's
envoy() {
	local tool constant one three envoy round name row='%-20s %20s %12s %18s\n'
	for tool in curl wrk; do
		if ! command -v $tool >/dev/null; then echo "$tool is missing: install it" >&2 && exit 1; fi
	done
	if [[ ! -x ${3:-} ]]; then echo "Envoy is missing: run deploy/examples/fetch-gateways.sh" >&2 && exit 1; fi
	"$2" 127.77.3.1:7070 &
	constant=$! && pids+=($!)
	start "$1" 1
	one=${pids[-1]}
	mkdir "$temp/three"
	net=127.77.2 temp=$temp/three start "$1" 3
	three=${pids[*]: -3}
	gateway_config >"$temp/envoy.yaml"
	"$3" --disable-hot-restart --concurrency 1 --log-level error -c "$temp/envoy.yaml" &
	envoy=$! && pids+=($!)
	curl -fs --noproxy '*' --retry 20 --retry-delay 1 --retry-connrefused -o /dev/null "http://$gateway:9901/ready"

	for round in $(seq "${ROUNDS:-3}"); do
		through local_ratelimit 8080 ''
		through 'a constant answer' 8081 $constant
		through 'one node' 8082 "$one" "$net.1"
		through 'three nodes' 8083 "$three" 127.77.2.{1,2,3}
	done
	printf "$row" limiter "rate / the constant's" 'us of Envoy' 'us of the limiter'
	for name in local_ratelimit 'a constant answer' 'one node' 'three nodes'; do
		printf "$row" "$name" "$(turns "$name" '$3 / constant[$2]')" "$(turns "$name" '$4')" "$(turns "$name" '$5')"
	done
}
