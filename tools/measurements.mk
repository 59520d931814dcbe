# Benchmarks and measurements of accuracy. The Makefile includes this file, and `make help-measurements` lists its targets.

TURNS ?= 320

.PHONY: bench-defaults
bench-defaults: build dist/weir-released ## Measurements: the processor time of a check through each interface, beside the last release and Redis; ROUNDS=20, ROWS=nodes=1, INTERFACES=HTTP
	GO='$(GO)' deploy/bench/programs.sh
	$(GO) test -c -tags slow -o dist/bench-defaults/cost.test ./internal/test/cost
	cd internal/test/cost && taskset -c 1 '$(CURDIR)/dist/bench-defaults/cost.test' -test.bench='Defaults/$(value ROWS)' \
		-test.benchtime=1x -test.timeout=2h -rounds=$(or $(ROUNDS),20) -columns='$(INTERFACES)'

.PHONY: bench-snapshots
bench-snapshots: build ## Measurements: what snapshots cost, also while Redis is in trouble for TURNS (320) tenths of a second
	$(GO) test -tags slow ./internal/test/drill -run='^$$' -bench=. -benchtime=$(TURNS)x -timeout=20m -args -weir='$(CURDIR)/bin/weir'

.PHONY: bench-outgoing
bench-outgoing: build ## Measurements: twenty workers in three languages that share the limits of a mock provider; 3 minutes
	GO='$(GO)' sdk/test/run.sh outgoing

.PHONY: bench-jvm
bench-jvm: build ## Measurements: the Java client beside Bucket4j and Lettuce over redis-server; ROUNDS=5
	sdk/java/bench/run.sh $(ROUNDS)

.PHONY: bench-protocol
bench-protocol: build ## Measurements: what replication and leases cost, on against off, and what an idle node costs
	$(GO) test ./internal/test/chaos -run='^$$' -bench=Protocol -benchtime=5x -timeout=30m
	$(GO) test ./internal/test/chaos -run='^$$' -bench=Idle -benchtime=7x -args -weir='$(CURDIR)/bin/weir'

.PHONY: bench-proxies
bench-proxies: build ## Measurements: nginx, HAProxy and weir proxy before a service, beside limit_req (see deploy/examples/fetch.sh)
	$(GO) test -tags slow ./deploy/examples -run='^$$' -bench=Proxies -benchtime=25x -v

.PHONY: bench-proxy-cost
bench-proxy-cost: build ## Measurements: the processor time of weir proxy for a request, beside that of httputil.ReverseProxy; needs Linux
	$(GO) test -tags slow ./deploy/examples -run='^$$' -bench=ProcessorTime -benchtime=25x -v

.PHONY: bench-client
bench-client: build ## Measurements: the Go client at separate and embedded nodes, also 1 ms apart, beside the last release and go-redis; ROUNDS=25, OLD=path for that release's binary
	GO='$(GO)' deploy/bench/client.sh '$(abspath $(OLD))'
	$(GO) test -tags slow ./client -run='^$$' -bench='BesideRedis|Eventual' -benchtime=$(or $(ROUNDS),25)x -v -timeout=1h
	deploy/bench/zones.sh $(GO) test -tags slow ./client -run='^$$' -bench=Eventual -benchtime=$(or $(ROUNDS),25)x -v -timeout=1h

.PHONY: bench-cores
bench-cores: build ## Measurements: one node with 1, 2, 4 and more cores, as far as the machine has them (needs wrk)
	deploy/bench/run.sh cores bin/weir

.PHONY: bench-envoy
bench-envoy: build ## Measurements: requests through Envoy with its own limiter, a constant answer, one node and three (needs wrk and Envoy)
	$(GO) build -o dist/constantgrpc ./internal/test/constantgrpc
	deploy/bench/run.sh envoy bin/weir dist/constantgrpc dist/gateways/envoy

.PHONY: bench-idle
bench-idle: build ## Measurements: the memory of an idle HTTP connection, without and with TLS
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -run=IdleConnectionCost -args -weir='$(CURDIR)/bin/weir' -idle=3000

.PHONY: bench-overload
bench-overload: build ## Measurements: verdicts a second under overload and a flood on one key, and what another domain sees meanwhile
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -run='Overload|HotKey' -timeout=20m -args -weir='$(CURDIR)/bin/weir' -flood=6s

.PHONY: bench-confirmed
bench-confirmed: build ## Measurements: metered calls on three nodes, as ratios to those of the binary OTHER
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -run=TestConfirmedCost -args -weir='$(CURDIR)/bin/weir' -other='$(abspath $(OTHER))'

.PHONY: bench-ledger
bench-ledger: build ## Measurements: what metering, own months and grants cost, with KEYS (100000) metered keys
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -run='(Metered|OwnMonths|Grant)Cost' -args -weir='$(CURDIR)/bin/weir' -metered=$(or $(KEYS),100000)

.PHONY: bench-security
bench-security: build ## Measurements: what credentials and TLS cost, on one node and on three
	deploy/bench/run.sh security bin/weir

.PHONY: bench-watch
bench-watch: build ## Measurements: what watching costs one node, with three pages and five streams open; ROUNDS=60
	install -D bin/weir dist/bench-watch/this/weir
	$(GO) test -c -tags slow -o dist/bench-watch/cost.test ./internal/test/cost
	taskset -c 1 dist/bench-watch/cost.test -test.bench=Watching -test.benchtime=1x -programs=dist/bench-watch -rounds=$(or $(ROUNDS),60)

.PHONY: bench
bench: ## Measurements: all benchmarks, with allocations (PKG=./bucket/ for one package)
	$(GO) test -run='^$$' -bench=. -benchmem $(PKG)

.PHONY: watch-accuracy
watch-accuracy: ## Measurements: hold top keys and distinct counts to plain counts of millions of checks through three nodes
	$(GO) test -p 1 ./internal/test/integration ./internal/watch/usage -count=1 -v -run='Accuracy|ManyPolicies' -args -full-size

LOGS ?= 1-20

.PHONY: detect-accuracy
detect-accuracy: ## Measurements: the detector on labelled logs and a real one: LOGS=1-20 are the seeds, FLAGS=-nostatus hides the status
	$(GO) test -tags slow ./internal/test/attacklog -count=1 -v -run=Accuracy -timeout=1h -args -seeds=$(LOGS) $(FLAGS)
