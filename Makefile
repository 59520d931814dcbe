# Everything a person or the CI does here. `make help` lists the common targets.
#
# Go alone is enough for `go build ./...` and `go test ./...`; make adds what needs more:
# the race detector a C compiler, images Docker, linting, generating and releasing the
# tools that the module files in tools/ pin (built on first use, unless tools/fetch.sh has downloaded them).

GO      ?= go
TOOLS   := dist/tools
BUF     := $(TOOLS)/buf
IMAGE   ?= weir:dev
FUZZTIME ?= 10s

# Modules of tests, which keep large dependencies out of weir's.
TEST_MODULES := deploy/helm internal/test/gubernator internal/test/schemas
MODULES := . tools tools/release tools/lint $(TEST_MODULES) examples/frameworks
PKG     ?= ./...

# The race detector needs cgo, and cgo a C compiler.
CC_FOUND := $(shell command -v $${CC:-cc} || command -v gcc || command -v clang)
RACE     := $(if $(CC_FOUND),-race)

# buf, Helm and Gubernator compile for minutes and run for seconds. Without optimisation they compile in half the time.
UNOPTIMISED := $(foreach host,buf.build cel.dev github.com go.etcd.io go.opentelemetry.io helm.sh istio.io k8s.io sigs.k8s.io,\
	'-gcflags=$(host)/...=-N -l -dwarf=false')

# The tools that the module files pin. `go tool` would ignore the compiler's flags, also those of GOFLAGS.
MODFILE = tools/go.mod
$(TOOLS)/golangci-lint: MODFILE = tools/lint/go.mod
$(TOOLS)/nfpm $(TOOLS)/cyclonedx-gomod: MODFILE = tools/release/go.mod
$(TOOLS)/helm: MODFILE = deploy/helm/go.mod
$(TOOLS)/buf $(TOOLS)/helm: TOOLFLAGS = $(UNOPTIMISED)
$(TOOLS)/%: always
	@if [ -x dist/ready/$* ]; then mkdir -p $(@D) && ln -sf ../ready/$* $@; else \
	  $(GO) build -modfile=$(MODFILE) $(TOOLFLAGS) -ldflags='-s -w' -o $@ $$($(GO) list -modfile=$(MODFILE) tool | grep '/$*$$'); fi

# Go decides whether a tool is up to date.
.PHONY: always
always:

.DEFAULT_GOAL := help

include tools/faults.mk tools/measurements.mk

# The comment behind a target begins with one of these groups, under which `make help-all` lists it.
HELP_GROUPS := Build Source Tests Faults Integrations Measurements Releases
COMMON      := build demo run test check docs-test compat lint fmt generate image clean

# LIST_TARGETS prints the targets whose names match $(1), and whose groups match $(2).
LIST_TARGETS = sed -nE "s/^($(1)):.*\#\# $(2): /\1 /p" $(MAKEFILE_LIST) | \
	while read -r target what; do printf '  make %-16s %s\n' "$$target" "$$what"; done

.PHONY: help help-all
help:
	@for name in $(COMMON); do $(call LIST_TARGETS,$$name,[A-Za-z]+); done
	@printf '\nmake help-all lists the others.\n'
help-all:
	@for group in $(HELP_GROUPS); do printf '\n%s\n' "$$group"; $(call LIST_TARGETS,[a-z-]+,$$group); done

.PHONY: build
build: ## Build: build bin/weir; with CGO_ENABLED=0 it is static, as in a release
	$(GO) build -o bin/weir ./cmd/weir

.PHONY: demo
demo: ## Build: three nodes on loopback, real traffic, and the count against the exact answer
	$(GO) run ./cmd/weir demo

.PHONY: run
run: build ## Build: run one node with sample policies, and say what to try next
	@echo 'one node with sample policies; in another terminal try:'
	@echo
	@echo '    bin/weir check demo user=alice path=/login'
	@echo
	bin/weir serve --data-dir=

.PHONY: test
test: ## Tests: all tests, with the race detector where a C compiler is found
ifeq ($(CC_FOUND),)
	@echo 'no C compiler found, which the race detector needs (cgo): testing without it'
endif
	$(GO) test -tags slow $(RACE) $(if $(RACE),-parallel 2) $(PKG)

# A command that lists the packages whose tests do more with the tag slow, and the tests in them that are run apart.
SLOW_PACKAGES = $(GO) list -tags slow -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' $(PKG) | \
	awk '/ .*internal\/test\/slow[] ]/ { print $$1 }' | grep . || { echo 'no test of $(PKG) imports internal/test/slow' >&2; false; }
RUN_APART    := ^TestFiguresOf

.PHONY: slow-test
slow-test: ## Tests: the long repetitions that go test ./... skips or shortens
	@packages=$$($(SLOW_PACKAGES)) && $(GO) test -tags slow -timeout=20m -skip='$(RUN_APART)' $(FLAGS) $$packages

# Packages whose tests run real processes or proxies. With the race detector each of them needs the machine to itself.
RACE_PROCESSES := ./internal/test/chaos ./internal/test/chaos/network ./deploy/examples ./examples/... ./internal/test/compat ./internal/test/examples

# Packages and tests that only read files and help texts, or run other programs, which the race detector does
# not see into. Plain go test or their own targets run them. The swarm and the fleets also have their own targets.
RACE_NONE := /internal/test/(repo|monitoring|browser|drill|envoy|release|swarm|fleet|virtual)$$
RACE_SKIP := TestSurface|TestHelp

# Of the packages that take minutes with the race detector, race-short runs the tests in which most goroutines meet.
RACE_SAMPLED := ./bucket ./node ./internal/test/integration
RACE_SAMPLE  := Parallel|Touch|UnderLoad|Linearizable|OwnerKilled|AllFrontEnds|TwoNodes|RegionsCount|RolloutOn|OfRealNodes|ForgetErases|Stateless

# Commands that list packages. RACE_ALL leaves out the pure ones, and RACE_SHORT also those in which no goroutine is started.
# It keeps node/embedded, whose node is replaced under concurrent callers.
NOT_PURE   = grep -vE "$$(awk '$$3 == "pure" || $$3 == "machine" { print "/" $$2 "$$" }' internal/test/repo/packages.txt | grep -vE '/(bucket|overlay)')"
RACE_ALL   = $(GO) list ./... | $(NOT_PURE) | grep -vxF "$$($(GO) list $(RACE_PROCESSES))" | grep -vE '$(RACE_NONE)'
RACE_SHORT = $(RACE_ALL) | grep -vxF "$$($(GO) list $(RACE_SAMPLED) ./internal/cli)" | \
	grep -xF -e github.com/weir-io/weir/node/embedded \
	  -e "$$(git grep -lE '^[[:space:]]+go |\.Go\(' -- '*.go' | sed 's|/[^/]*$$||; s|^|github.com/weir-io/weir/|')"

race race-short: export CGO_ENABLED = 1
race race-short: export GOGC = 100
race race-short: export GORACE = atexit_sleep_ms=0

.PHONY: race
race: ## Tests: the race detector on all packages that are not pure; needs a C compiler
	@$(GO) test -race -vet=off -tags slow -timeout=40m -skip='$(RUN_APART)' $$($(RACE_ALL))
	@$(GO) test -race -vet=off -tags slow -timeout=20m -p 1 -parallel 2 -skip='^($(RACE_SKIP))$$' $(RACE_PROCESSES)

.PHONY: race-short
race-short: ## Tests: the same as CI runs it: the packages that start goroutines, and some tests of whole nodes
	@$(GO) test -race -vet=off -tags slow -timeout=20m -skip='$(RUN_APART)' $$($(RACE_SHORT))
	@$(GO) test -race -vet=off -tags slow -run='$(RACE_SAMPLE)' $(RACE_SAMPLED)

COUNT ?= 1
STALLED = -count=$(COUNT) -timeout=0 -exec='$(CURDIR)/tools/stall.sh'

.PHONY: stalled
stalled: ## Tests: the tests of PKG, COUNT (1) times, while their processes are stopped for up to 5 s; SLOW=1 for those of slow-test; needs Unix
ifdef SLOW
	$(MAKE) slow-test FLAGS="$(STALLED)"
else
	$(GO) test $(STALLED) $(PKG)
endif

.PHONY: flaky
flaky: ## Tests: repeat the tests of PKG in shuffled order with new seeds, and list those that fail; SLOW=1 for those of slow-test; takes hours, NODE_RUNS=3 RUNS=1 for less
ifdef SLOW
	@packages=$$($(SLOW_PACKAGES)) && GO='$(GO)' TAGS=slow SKIP='$(RUN_APART)' tools/flaky.sh $$packages
else
	GO='$(GO)' tools/flaky.sh $(PKG)
endif

.PHONY: root-test
root-test: ## Tests: the tests of go test ./... that skip or do less without root
	$(GO) test -count=1 -run='FileTrouble|FrozenFileSystem|OnlyWeirsOwnFiles|RecoverKeepsTheOwner' \
		./internal/storage/snapshot ./internal/storage/dirfiles ./internal/cli

.PHONY: long
long: export RAPID_SEED ?= 0
long: ## Tests: the long runs of which CI has only a short one; run it after a change of the cluster, the ledger or a format
	$(MAKE) -j1 race stalled fuzz sim mistakes lives crashes drills swarm-tours swarm fleets compat spellings spellings-upgrade
	$(MAKE) swarm SWARM=21-25 HINTS=1
	$(MAKE) stalled SLOW=1
	$(GO) test ./internal/test/integration -run=TestDetectionOutlastsRestarts -args -detect-restarts=3

.PHONY: browser
browser: ## Tests: the dashboard in Chromium: every page, live updates, the keyboard, WCAG; RUN=Pause for some
	$(GO) test -tags slow ./internal/test/browser -count=1 -v -run='$(RUN)' -args -browser

.PHONY: frameworks
frameworks: ## Integrations: test the examples for chi, gin, echo, fiber and connect, a module of their own
	cd examples/frameworks && $(GO) test .

.PHONY: docs-test
docs-test: ## Tests: run the tutorial and the commands of the docs with the real binary; as root also on hosts in network namespaces
	cd internal/test/repo && $(GO) test -count=1 -args -commands

.PHONY: examples-test
examples-test: ## Integrations: run the example middleware and the configurations of nginx, Caddy, HAProxy and Traefik against real nodes
	$(GO) test -tags slow -count=1 -p 1 ./deploy/examples ./examples/http ./internal/test/examples

.PHONY: sidecar-test
sidecar-test: ## Integrations: docs/sidecar.md before Gitea, SeaweedFS and etcd, behind HAProxy, while nodes join, leave and crash; RUN=tcp for one mode
	deploy/examples/fetch-services.sh
	$(GO) test -tags slow -count=1 -v -timeout 20m ./deploy/examples -run 'TestSidecarGuide/$(RUN)' -args -sidecar

SPELLINGS ?= 10000

.PHONY: spellings
spellings: ## Integrations: send SPELLINGS (10000) spellings of requests to real routers, behind each proxy and middleware; SEED=7 for others
	deploy/examples/testdata/routers/build.sh
	$(GO) test -tags slow -count=1 -timeout=2h ./deploy/examples -run=TestServedSpellings -args -spellings=$(SPELLINGS) -seed=$(SEED)

.PHONY: spellings-upgrade
spellings-upgrade: dist/weir-released ## Integrations: send those spellings through nodes and proxies of the last release beside this tree's
	deploy/examples/testdata/routers/build.sh
	$(GO) test -tags slow -count=1 -timeout=2h ./deploy/examples -run=TestSpellingsDuringAnUpgrade \
		-args -spellings=$(SPELLINGS) -seed=$(SEED) -released='$(CURDIR)/dist/weir-released'

.PHONY: envoy-test
envoy-test: ## Integrations: run the examples and recipes for Envoy in a real Envoy, also while nodes fail
	$(GO) test -tags slow -count=1 ./internal/test/envoy

.PHONY: sdk
sdk: ## Releases: the packages for Python and Node.js in dist/sdk/; sdk/build.sh says what it needs
	sdk/build.sh dist/sdk

.PHONY: sdk-test
sdk-test: build ## Integrations: install both packages, and run applications with them against real nodes; RUN=flask for some
	GO='$(GO)' sdk/test/run.sh -k '$(RUN)'

.PHONY: models
models: build ## Integrations: the guides on models and MCP, with llama.cpp and the official clients; MODEL=replay uses recorded responses
	internal/test/models/run.sh $(or $(MODEL),real) -rP --show-capture=stdout -k '$(RUN)'

.PHONY: java-test
java-test: build ## Integrations: lint the Java client, and test it alone, in Tomcat and in Spring Boot against real nodes; RUN=WeirTest for only those classes
	sdk/java/test.sh $(RUN)

.PHONY: gubernator
gubernator: ## Integrations: Gubernator's own client against weir, and random calls against both; FLAGS='-seed=2 -calls=9000'
	cd internal/test/gubernator && $(GO) test $(UNOPTIMISED) -vet=off -count=1 -v -run='$(RUN)' . -args $(FLAGS)

.PHONY: schemas
schemas: ## Integrations: check a node against the OpenAPI description
	cd internal/test/schemas && $(GO) test .

.PHONY: helm-test
helm-test: $(TOOLS)/helm build ## Integrations: lint, render and package the chart, and install and upgrade it at a real API server (see tools/fetch.sh)
	$(TOOLS)/helm version --short
	cd deploy/helm && $(GO) test $(UNOPTIMISED) -vet=off -count=1 .

.PHONY: helm-docker
helm-docker: image ## Integrations: the chart's containers under Docker, as root: updates, scaling, all pods killed; RUN=Sidecar for some
	cd deploy/helm && $(GO) test $(UNOPTIMISED) -vet=off -count=1 -v -timeout=30m -run='Docker$(RUN)' . -args -image='$(IMAGE)'

.PHONY: cover
cover: ## Tests: test coverage by function, and coverage.out for `go tool cover -html`
	$(GO) test -tags slow -coverprofile=coverage.out -coverpkg=./... $(PKG)
	$(GO) tool cover -func=coverage.out

FUZZED = $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -r -n1 dirname | sort -u)

.PHONY: fuzz
fuzz: ## Tests: search with every fuzz target for FUZZTIME (10s); commit what it saves in testdata/fuzz with the fix
	@set -e; for dir in $(FUZZED); do \
	  for target in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]*' $$dir/*_test.go | sed 's/^func //' | sort -u); do \
	    echo "== $$dir $$target"; $(GO) test -run='^$$' -fuzz="^$$target\$$" -fuzztime=$(FUZZTIME) $$dir; \
	  done; \
	done

.PHONY: compat
compat: build ## Releases: hold this tree to the releases in internal/test/compat/releases.txt; needs their commits; FLAGS=-short builds fewer
	$(GO) test $(FLAGS) -tags slow ./internal/test/compat -count=1 -v -timeout=40m -args -slow-builds

.PHONY: record-release
record-release: ## Releases: make the testdata of a new release with its own binary: RELEASE=v1.2.3
	$(GO) test -tags slow ./internal/test/compat -count=1 -timeout=40m -run=TestRecord -args -slow-builds -record='$(RELEASE)'

.PHONY: generate
generate: $(BUF) $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## Source: generate the Go code of proto/
	$(BUF) generate

.PHONY: fmt
fmt: $(BUF) ## Source: format Go code and protos
	gofmt -w $$(git ls-files -co --exclude-standard '*.go')
	$(BUF) format -w

.PHONY: lint
lint: lint-js lint-examples lint-go $(BUF) ## Source: all linters (the first run builds golangci-lint, some minutes)
	$(BUF) lint
	$(BUF) format --diff --exit-code

LINTED ?= . $(TEST_MODULES)

# The modules of the chart and of Gubernator get the compiler's flags of their tests, so that both share one compilation.
.PHONY: lint-go
lint-go: $(TOOLS)/golangci-lint ## Source: golangci-lint; LINTED=. for only the main module
	@for dir in $(LINTED); do ( \
	  case $$dir in deploy/helm | */gubernator) export GOFLAGS="$$($(GO) env GOFLAGS) $(UNOPTIMISED)";; esac; \
	  cd $$dir && '$(CURDIR)/$<' run) || exit; done

.PHONY: lint-examples
lint-examples: ## Source: lint the Python and Node.js packages and examples, and check their types; needs micromamba
	internal/test/examples/lint.sh

.PHONY: lint-js
lint-js: ## Source: lint the dashboard's JavaScript and check its types; needs micromamba
	sdk/install.sh
	NODE_PATH=dist/sdk-tools/node_modules dist/sdk-tools/node_modules/.bin/eslint --config internal/test/examples/eslint.config.cjs --max-warnings=0 internal/dashboard/static internal/test/browser/testdata
	dist/sdk-tools/node_modules/typescript/bin/tsc --allowJs --checkJs --strict --noEmit --target es2020 --typeRoots internal/dashboard/static internal/dashboard/static/*.js

.PHONY: tidy
tidy: ## Source: tidy all module files
	for dir in $(MODULES); do (cd $$dir && $(GO) mod tidy) || exit; done

.PHONY: check
check: ## Tests: check a change: all tests, the linter, and the race detector and fault tests that the change needs
	@GO='$(GO)' tools/check.sh

TRIMPATH ?= -trimpath

# VERSION and PLATFORMS reach the script through the environment. The script checks them.
PACK = GO='$(GO)' TRIMPATH='$(TRIMPATH)' IMAGE='$(IMAGE)' deploy/release/build.sh

.PHONY: release
release: ## Releases: archives, .deb, .rpm, images, client packages, SBOMs and checksums in dist/release/: VERSION=v1.2.3, PLATFORMS=linux/amd64 for some
	$(PACK) release

# It leaves out -trimpath and keeps Go's own CGO_ENABLED, so that it compiles nothing of weir anew.
.PHONY: release-test
release-test: TRIMPATH =
release-test: ## Releases: a release for this machine alone: install, upgrade and remove it, and run its demo; needs Linux and root
	LEAST_GO=1 VERSION=v0.0.0-test.1 PLATFORMS=$$($(GO) env GOOS)/$$($(GO) env GOARCH) CGO=$$($(GO) env CGO_ENABLED) $(PACK) packages
	$(GO) test -tags slow ./internal/test/release -count=1 -v -run='$(RUN)' -args -release='$(CURDIR)/dist/release/v0.0.0-test.1'

.PHONY: systemd-test
systemd-test: export CGO_ENABLED = 0
systemd-test: build ## Releases: the unit under a real systemd: install, a bad restart and a recovery; needs root, Docker and debootstrap
	deploy/systemd/test.sh bin/weir

.PHONY: image
image: ## Build: the container image weir:dev, from scratch around a static binary; VERSION=v1.2.3 and IMAGE=NAME are optional
	$(PACK) image

.PHONY: sbom
sbom: ## Releases: the modules in the binary and their licences, as CycloneDX: dist/weir.cdx.json (the first run builds the tool)
	$(PACK) sbom

.PHONY: compose-test
compose-test: ## Integrations: three containers: check through each, kill one, check again; needs a Docker engine
	WEIR_IMAGE=$(IMAGE) deploy/compose/test.sh

.PHONY: regions-image
regions-image: image ## Integrations: the image, and the program that delays traffic in deploy/compose/regions.yml
	CGO_ENABLED=0 GOOS=linux $(GO) build -o dist/distance ./internal/test/distance
	chmod 755 dist/distance

.PHONY: regions-test
regions-test: regions-image ## Integrations: three regions in containers: join, count together, heal after a cut; needs a Docker engine
	WEIR_IMAGE=$(IMAGE) deploy/compose/regions-test.sh

.PHONY: clean
clean: ## Build: remove what was built
	rm -rf bin dist coverage.out
