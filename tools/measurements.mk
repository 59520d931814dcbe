# Benchmarks and measurements of accuracy. The Makefile includes this file.

.PHONY: bench
bench: ## Measurements: one measurement of real processes, NAME=list names them; without NAME, the benchmarks of PKG with allocations
ifeq ($(origin NAME),command line)
	@GO='$(GO)' ROWS='$(value ROWS)' tools/bench.sh '$(NAME)'
else
	$(GO) test -run='^$$' -bench=. -benchmem $(PKG)
endif

.PHONY: watch-accuracy
watch-accuracy: ## Measurements: hold top keys and distinct counts to plain counts of millions of checks through three nodes
	$(GO) test -p 1 ./internal/test/integration ./internal/watch/usage -v -run='Accuracy|ManyPolicies' -args -full-size

LOGS ?= 1-20

.PHONY: detect-accuracy
detect-accuracy: ## Measurements: the detector on labelled logs and a real one: LOGS=1-20 are the seeds, FLAGS=-nostatus hides the status
	$(GO) test -tags slow ./internal/test/attacklog -v -run=Accuracy -timeout=1h -args -seeds=$(LOGS) $(FLAGS)
