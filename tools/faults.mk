# Tests that break nodes, disks and the network. The Makefile includes this file.

SEEDS        ?= 20
REGION_SEEDS ?= 2

.PHONY: sim
sim: ## Faults: the protocol in virtual time: SEEDS (20) seeds of each kind of run, and every rule broken once
	$(GO) test -tags slow ./cluster/internal/sim -v -seeds=$(SEEDS) -region-seeds=$(REGION_SEEDS) -timeout=2h

SCENARIO ?=
DRIVER   ?= proc

.PHONY: chaos
chaos: ## Faults: real processes that are killed, stopped and cut off, judged by an oracle: all scenarios, or SCENARIO=13; DRIVER=compose in containers
	$(GO) run ./internal/test/chaos -run='$(SCENARIO)' -driver='$(DRIVER)'

.PHONY: chaos-smoke
chaos-smoke: ## Faults: the same, briefly: a kill, two nodes cut off, a rolling restart; fails only for bounds that hold at any speed
	$(GO) run ./internal/test/chaos -short -firm -rate=200 -run=1,4,13

DRILL ?=

.PHONY: drills
drills: ## Faults: total stops, frozen and full disks (as root), failing compilers and 200 killed writers; DRILL=Disk for some
	$(GO) build -tags faultinject -o dist/weir-faults ./cmd/weir
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -timeout=20m -run='$(DRILL)' -args -weir='$(CURDIR)/dist/weir-faults'
	$(GO) test ./internal/storage/snapshot/file -run=KilledWriter -args -kills=200

# Each seed runs in a process of its own, and keeps about one core busy.
SWARMS_AT_ONCE ?= $(shell getconf _NPROCESSORS_ONLN)

.PHONY: swarm
swarm: ## Faults: random events against the books of the clients; SWARM=1-20 for the seeds, EVENTS=crash,unit to choose, OLD=path for the last release's binary, HINTS=1 to ask owners
	$(GO) test $(FLAGS) -tags slow ./internal/test/swarm -count=1 -v -run=TestSwarm -parallel=$(SWARMS_AT_ONCE) -timeout=0 -args \
		-swarm=$(or $(SWARM),1-20) -events='$(EVENTS)' -old='$(abspath $(OLD))' $(if $(HINTS),-hints)

# A clone without the last release's commit gets no binary, and then plays no upgrade. With CI=true, that is an error.
.PHONY: dist/weir-released
dist/weir-released:
	rm -f $@
	$(GO) test -tags slow ./internal/test/compat -count=1 -run=TestSaveLastRelease -args -slow-builds -save='$(CURDIR)/$@'

.PHONY: swarm-tours
swarm-tours: dist/weir-released ## Faults: the swarm with fixed sequences: every kind of event, the upgrade, and those that have found faults; FLAGS=-short plays five
	$(MAKE) swarm SWARM=tours OLD="$$(ls dist/weir-released 2>/dev/null)"

.PHONY: crashes
crashes: build ## Faults: metered calls through 100 crashes in virtual time and 10 of real processes, against their caller's books
	$(GO) test ./internal/test/integration -run=TestConfirmedCalls -timeout=0 -args -crashes=100
	$(GO) test -tags slow ./internal/test/drill -count=1 -run=TestConfirmedCalls -timeout=0 -args -weir='$(CURDIR)/bin/weir' -crashes=10

.PHONY: fleets
fleets: ## Faults: machines come and go, and zones fail, in virtual time: fixed cases, and random fleets with the seeds FLEETS=1-20
	$(GO) test $(FLAGS) -tags slow ./internal/test/fleet -v -run=TestFleet -timeout=0 -args -fleets=$(or $(FLEETS),1-20)

.PHONY: half-failed
half-failed: ## Faults: one node fails in part, in each way and for an hour of virtual time; CASES=peer-port/leader/3 for some, LASTS=5m
	$(GO) test -tags slow ./internal/test/swarm -v -run='TestHalfFailedNode/$(CASES)' -timeout=0 -args -half-failed=$(or $(LASTS),1h)

LIVES ?= 1000

.PHONY: lives
lives: ## Faults: a year of LIVES (1000) customers on a fake clock: bills and balances against their own books; SEED=7 for others
	$(GO) test -tags slow ./internal/test/integration -run=TestLives -timeout=0 -args -lives=$(LIVES) -lives-seed=$(SEED)

.PHONY: drill-doctor
drill-doctor: build ## Faults: twelve faults at real processes, whose causes weir doctor must name; a frozen disk only as root
	$(GO) test -tags slow ./internal/test/drill -count=1 -v -run='TestDoctor/$(DRILL)' -args -weir='$(CURDIR)/bin/weir' -doctor

MISTAKES ?= 20
SEED     ?= 0

.PHONY: mistakes
mistakes: ## Faults: two clusters of the same ids, and 20 random operator mistakes
	$(GO) test -tags slow ./node/ -run TestMistakes -v -args -mistakes=$(MISTAKES) -mistakes-seed=$(SEED)
