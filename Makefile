# mailproof: the two commands are "make chaos" and "make test".
#
# Both first look at what this machine has. What is missing they name, with the
# size, and ask before they install it; YES=1 or CI=true answer yes.

SHELL := /bin/bash
.DEFAULT_GOAL := help

GO    ?= go
BIN   := bin
# The race detector needs a C compiler; a machine with only Go runs without it,
# and the first line of "make test" says so.
RACE  := $(shell command -v $${CC:-gcc} >/dev/null 2>&1 && echo -race)
PKGS  ?= ./...
# Packages that start brokers share the machine's cores: two at a time.
TESTFLAGS ?= -p 2 -timeout 20m

# Servers in containers need no packages on this machine. Some tests always need them.
SETUP := $(if $(filter containers,$(MAILPROOF_PROVIDER)),true,$(BIN)/mailproof setup)

CHAOS_ARGS := $(foreach s,$(SCENARIO),--scenario $(s)) $(if $(SEED),--seed $(SEED)) $(ARGS)

.PHONY: help deps build test lint fmt chaos chaos-all gate bench mutants crash-table fuzz search engines plans clients sdks clean

help: ## show this text
	@echo "mailproof: shows from evidence which emails are lost or duplicated when something breaks"
	@echo
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo
	@echo "  make chaos SCENARIO=lost-reply SEED=42      one scenario, the same run again"
	@echo "  make chaos ARGS=--list                what there is"
	@echo "  YES=1 make chaos                      install what is missing without asking"

deps: build ## look for Postgres, RabbitMQ, Java and Kafka's jars; offer to install what is missing
	@$(BIN)/mailproof setup

build: ## build the binaries into bin/
	$(GO) build -o $(BIN)/ ./cmd/... ./system/cmd/...

# What only prints asks for nothing to be installed.
chaos: build ## run the most important failure scenarios, then search for two minutes; the report is runs/latest/index.html
	@$(if $(filter --list --help -h,$(ARGS)),true,$(SETUP))
	@$(BIN)/mailproof chaos $(CHAOS_ARGS)
	@$(if $(SCENARIO)$(ARGS),true,$(BIN)/mailproof search --for 2m $(if $(SEED),--seed $(SEED)))

chaos-all: build ## run every failure scenario; an interrupted run can be resumed
	@$(SETUP)
	@$(BIN)/mailproof chaos --all $(CHAOS_ARGS)

test: build ## run unit and integration tests on real servers
	@$(BIN)/mailproof setup
	@$(if $(RACE),,echo "no C compiler here: the tests run without the race detector";) true
	$(GO) tool gotestsum --format pkgname -- $(RACE) $(TESTFLAGS) $(PKGS)

gate: build ## decide on the acceptance criteria AC1 to AC8, one line each
	@$(SETUP)
	@$(BIN)/mailproof gate $(if $(SEED),--seed $(SEED)) $(ARGS)

search: build ## look for failures that no scenario describes (FOR=10m, SEED=n)
	@$(SETUP)
	@$(BIN)/mailproof search $(if $(FOR),--for $(FOR)) $(if $(SEED),--seed $(SEED)) $(ARGS)

fuzz: build ## make random input from all sides beside ordinary customers (FOR=1h, SEED=n)
	@$(SETUP)
	@$(BIN)/mailproof fuzz $(if $(FOR),--for $(FOR)) $(if $(SEED),--seed $(SEED)) $(ARGS)

lint: ## gofumpt, go vet, staticcheck, and what the repository must not hold
	@GO="$(GO)" bash .ci/lint.sh

fmt: ## format the code
	$(GO) tool gofumpt -l -w $$(git ls-files '*.go')

mutants: build ## plant each known defect and see the scenario that must catch it turn red
	@$(SETUP)
	@$(BIN)/mailproof mutants $(ARGS)

engines: build ## test the examples on popular job queues; rewrites the table in docs/engines.md
	@$(BIN)/mailproof setup
	@examples/install.sh
	@examples/run.sh 1 2

plans: ## run each SQL statement against 1,000,000 rows (ROWS=n); writes docs/statement-plans.md
	@mkdir -p runs && rm -f runs/plans.jsonl
	PLANS_ROWS=$(or $(ROWS),1000000) PLANS_OUT=$(CURDIR)/runs/plans.jsonl $(GO) test -count=1 -p 1 -timeout 30m \
		-run TestNoStatementScansTheTable ./system/delivery ./system/outbox ./system/booking
	$(GO) run ./system/explaintest/explaintable runs/plans.jsonl > docs/statement-plans.md

bench: build ## measure the system beside its baselines; writes docs/benchmarks/m06-notification.md
	@$(BIN)/mailproof setup
	@$(BIN)/mailproof bench $(if $(SEED),--seed $(SEED)) $(ARGS)

crash-table: build ## kill and pause a process at each crash point; writes docs/crash-table.md
	@$(SETUP)
	@$(BIN)/mailproof crash-table --write docs/crash-table.md $(if $(SEED),--seed $(SEED)) $(ARGS)

clients: ## show what real mail clients report after each SMTP fault; writes docs/fakes-smtp-clients.md
	@python3 fakes/smtp/clients.py

sdks: ## check the fake of Resend's API with Resend's own SDK for Node
	@bash fakes/resendapi/sdks/run.sh

clean: ## remove what the commands above made here (runs/ and bin/)
	rm -rf $(BIN) runs
