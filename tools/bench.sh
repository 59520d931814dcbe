#!/usr/bin/env bash
# Runs one measurement of real processes: make bench NAME=idle. With an unknown name, it lists them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
go=${GO:-go} weir=$PWD/bin/weir

# Each function measure_NAME is a measurement. The comment behind its name is its line in the list.

measure_defaults() { # the processor time of a check through each interface, beside the last release and Redis; ROUNDS=20, ROWS=nodes=1, INTERFACES=HTTP
	make dist/weir-released
	deploy/bench/programs.sh
	"$go" test -c -tags slow -o dist/bench-defaults/cost.test ./internal/test/cost
	cd internal/test/cost
	taskset -c 1 ../../../dist/bench-defaults/cost.test -test.bench="Defaults/${ROWS:-}" -test.benchtime=1x -test.timeout=2h \
		-rounds="${ROUNDS:-20}" -columns="${INTERFACES:-}"
}

measure_client() { # the Go client at separate and embedded nodes, also 1 ms apart, beside the last release and go-redis; ROUNDS=25, OLD=path for that release's binary
	local bench=("$go" test -tags slow ./client -run='^$' -benchtime="${ROUNDS:-25}x" -v -timeout=1h)
	deploy/bench/client.sh "${OLD:+$(realpath "$OLD")}"
	"${bench[@]}" -bench='BesideRedis|Eventual'
	deploy/bench/zones.sh "${bench[@]}" -bench=Eventual
}

measure_jvm() { # the Java client beside Bucket4j and Lettuce over redis-server; ROUNDS=5
	sdk/java/bench/run.sh "${ROUNDS:-5}"
}

measure_outgoing() { # twenty workers in three languages that share the limits of a mock provider; 3 minutes
	sdk/test/run.sh outgoing
}

measure_proxies() { # nginx, HAProxy and weir proxy before a service, beside limit_req (see deploy/examples/fetch.sh)
	"$go" test -tags slow ./deploy/examples -run='^$' -bench=Proxies -benchtime=25x -v
}

measure_proxy-cost() { # the processor time of weir proxy for a request, beside that of httputil.ReverseProxy; needs Linux
	"$go" test -tags slow ./deploy/examples -run='^$' -bench=ProcessorTime -benchtime=25x -v
}

measure_proxy-production() { # the production example of weir proxy behind HAProxy and nginx, with 50 visitors for five minutes
	"$go" test -tags slow -count=1 -v -timeout=20m ./deploy/examples -run=TestProductionExample -production=5m
}

measure_envoy() { # requests through Envoy with its own limiter, a constant answer, one node and three (needs wrk and Envoy)
	"$go" build -o dist/constantgrpc ./internal/test/constantgrpc
	deploy/bench/run.sh envoy bin/weir dist/constantgrpc dist/gateways/envoy
}

measure_cores() { # one node with 1, 2, 4 and more cores, as far as the machine has them (needs wrk)
	deploy/bench/run.sh cores bin/weir
}

measure_security() { # what credentials and TLS cost, on one node and on three
	deploy/bench/run.sh security bin/weir
}

measure_protocol() { # what replication and leases cost, on against off, and what an idle node costs
	"$go" test ./internal/test/chaos -run='^$' -bench=Protocol -benchtime=5x -timeout=30m
	"$go" test ./internal/test/chaos -run='^$' -bench=Idle -benchtime=7x -args -weir="$weir"
}

measure_snapshots() { # what snapshots cost, also while Redis is in trouble for TURNS (320) tenths of a second
	"$go" test -tags slow ./internal/test/drill -run='^$' -bench=. -benchtime="${TURNS:-320}x" -timeout=20m -args -weir="$weir"
}

measure_idle() { # the memory of an idle HTTP connection, without and with TLS
	drill IdleConnectionCost -idle=3000
}

measure_overload() { # verdicts a second under overload and a flood on one key, and what another domain sees meanwhile
	drill 'Overload|HotKey' -flood=6s
}

measure_confirmed() { # metered calls on three nodes, as ratios to those of the binary OTHER
	drill TestConfirmedCost -other="$(realpath "${OTHER:?give the path of the other binary}")"
}

measure_ledger() { # what metering, own months and grants cost, with KEYS (100000) metered keys
	drill '(Metered|OwnMonths|Grant)Cost' -metered="${KEYS:-100000}"
}

measure_keys() { # restart and move KEYS (1000000) keys on three nodes
	drill ManyKeys -keys="${KEYS:-1000000}"
}

measure_domains() { # 200,000 invented domains, and 200 more a second for 20 minutes
	drill InventedDomains -soak=20m
}

measure_regions() { # three regions of real processes: accuracy, a cut with rolling restarts, and cost; ten minutes, DRILL for some
	drill "TestRegions${DRILL:-}" -regions
}

measure_watch() { # what watching costs one node, with three pages and five streams open; ROUNDS=60
	install -D bin/weir dist/bench-watch/this/weir
	"$go" test -c -tags slow -o dist/bench-watch/cost.test ./internal/test/cost
	taskset -c 1 dist/bench-watch/cost.test -test.bench=Watching -test.benchtime=1x -programs=dist/bench-watch -rounds="${ROUNDS:-60}"
}

# drill runs the tests of internal/test/drill that match its first argument. The other arguments are their flags.
drill() { "$go" test -tags slow ./internal/test/drill -count=1 -v -timeout=40m -run="$1" -args -weir="$weir" "${@:2}"; }

if ! declare -F "measure_${1:-}" >/dev/null; then
	echo "make bench NAME=... takes one of these names:" >&2
	sed -nE 's/^measure_([a-z-]+)\(\) \{ # /\1 /p' tools/bench.sh | while read -r name what; do printf '  %-17s %s\n' "$name" "$what"; done >&2
	exit 2
fi
export CGO_ENABLED=0 # the binaries are measured as they are released
make build
"measure_$1"
