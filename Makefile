# Start with `make certify` or `make test`. `make help` lists all targets.
SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
# No target with a plain name is a file.
.PHONY: $(shell grep -oE '^[a-z][a-z0-9-]*:' $(MAKEFILE_LIST) | tr -d :)

# `make help` describes the common variables, and the description of each target names its own.
CLUSTER   ?= vaultproof
NAMESPACE ?= vault
PROFILE   ?= certify
IMAGES    ?= auto
ARTIFACTS ?= artifacts
SEED      ?= 0
TRIALS    ?= 0
ARGS      ?=
SETUP     ?= yes
VERBOSE   ?= no
ENGINE    ?= terraform
TARGET    ?=
VAULT_VERSION ?=
KUBERNETES    ?=
SEAL          ?=
# An unset shell variable must not select another Vault.
$(foreach name,CLUSTER NAMESPACE PROFILE TARGET,$(if $(filter command,$(origin $(name))),\
  $(if $(strip $($(name))),,$(error $(name) is empty: give it a value, or omit it))))

# The default location of the official Go archive. It is often missing from PATH, for example under sudo.
export PATH := $(PATH):/usr/local/go/bin
# Use the same settings as the image builds (deploy/images/go_flags.go), so that they share
# compiled libraries in the build cache.
export CGO_ENABLED := 0
OPTIMIZED   := -mod=readonly -trimpath -buildvcs=false -pgo=off -gcflags=all=-dwarf=false
NOT_INLINED := k8s.io sigs.k8s.io github.com/chaos-mesh github.com/containerd github.com/coredns github.com/quic-go \
  github.com/google/gnostic-models golang.org/x/tools honnef.co \
  github.com/vaultproof/vaultproof
export GOFLAGS := $(OPTIMIZED) $(foreach path,$(NOT_INLINED),'-gcflags=$(path)/...=-dwarf=false -l')
# The lint target runs vet. Under `go test`, vet would analyze every dependency.
GOFLAGS += -vet=off
# The compiler collects garbage only near a memory limit, which most packages never reach.
BUILD := GOGC=off GOMEMLIMIT=1500MiB go build
# For commands that also run what they compile.
COMPILE := GOGC=400 go

BIN  := bin
TOOL := $(BIN)/vaultproof
VP   := $(TOOL) --cluster $(CLUSTER) --images $(IMAGES) --artifacts $(ARTIFACTS)$(if $(filter yes,$(VERBOSE)), -v)
PROGRESS := fixtures/setup/progress
# Selects the Vault by target file or by namespace.
WHICH = $(if $(TARGET),--target $(abspath $(TARGET)),--namespace $(NAMESPACE))
# CI jobs often export VAULT_VERSION for other tools, which must not stop a run on their own cluster.
INHERITED_VERSION = $(and $(filter environment,$(origin VAULT_VERSION)),$(findstring --kubeconfig,$(ARGS))$(findstring --context,$(ARGS)))
# The default profile is only for kind. The program requires a choice in any other cluster.
WITH_PROFILE = $(if $(filter file,$(origin PROFILE)),,--profile $(PROFILE))
WITH_SEAL = $(if $(SEAL),--seal $(SEAL))
WITH_VERSION = $(if $(VAULT_VERSION),$(if $(INHERITED_VERSION),,--vault-version $(VAULT_VERSION)))
WITH_KUBERNETES = $(if $(KUBERNETES),--kubernetes-version $(KUBERNETES))

##@ Test a Vault

RUN    ?= $(ARTIFACTS)/latest
PREFIX ?= $(HOME)/.local
# The program builds images from its sources, and looks for them in this directory (pkg/base/released).
INSTALLED_SOURCE = $(PREFIX)/share/vaultproof/source

install: tool ## Install the program in PREFIX/bin and its sources in PREFIX/share/vaultproof (PREFIX=~/.local)
	@[[ "$(PREFIX)" == /* ]] || { echo 'PREFIX must be an absolute path, such as PREFIX="$$HOME/.local"' >&2; exit 2; }
	@[[ ! . -ef "$(INSTALLED_SOURCE)" ]] || { echo "run make install in a checkout, not in the installed sources" >&2; exit 2; }
	rm -rf "$(INSTALLED_SOURCE)"
	mkdir -p "$(PREFIX)/bin" "$(INSTALLED_SOURCE)"
	tar -cf - --exclude artifacts --exclude .terraform --exclude '*.tfstate*' go.mod go.sum LICENSE bootstrap deploy fixtures pkg suites | tar -xof - -C "$(INSTALLED_SOURCE)"
	install -m 755 $(TOOL) "$(PREFIX)/bin/vaultproof"

certify: tool ## Create the kind cluster and the hardened stack, run the checks, and print the verdict
	@$(VP) certify $(WHICH) $(WITH_SEAL) $(WITH_VERSION) $(WITH_KUBERNETES) $(WITH_PROFILE) --engine $(ENGINE) --seed $(SEED) --trials $(TRIALS) $(ARGS)

tenants: ## Create the tenant cluster and run only the tenancy checks (ENGINE=terraform|tofu)
	$(MAKE) certify PROFILE=tenancy

leakscan: tool ## Search objects, logs, node disks and artifacts for Vault's unseal keys and tokens
	$(VP) $(WHICH) $(ARGS) leakscan

rejudge: tool ## Evaluate the promises of a stored run again, without a cluster (RUN=artifacts/ID)
	$(TOOL) rejudge "$(RUN)"

checks: suites ## List the checks
	$(BIN)/suites.test --list

recover: tool ## Undo the faults that an interrupted run left behind
	$(VP) recover $(ARGS)

##@ Local kind cluster

up: tool ## Create the cluster, and deploy Secret Manager, Chaos Mesh and the hardened stack
	@$(VP) up $(WITH_SEAL) $(WITH_VERSION) $(WITH_KUBERNETES)

images: tool ## Build or pull every image (IMAGES=auto|pull|build)
	@$(VP) images $(WITH_KUBERNETES)

cluster: tool ## Create only the multi-zone kind cluster, unless it exists
	@$(VP) cluster $(WITH_KUBERNETES)

cluster-down: tool ## Delete the kind cluster and the tenant cluster
	$(VP) cluster-down

tenant-up: up ## Create the tenant cluster
	$(VP) tenant-up

tenant-down: tool ## Delete the tenant cluster and keep the stack
	$(VP) tenant-down

plain: tool ## Install an example Vault with a Helm chart's defaults, to see findings (requires `make up`)
	$(VP) plain

plain-remove: tool ## Delete the plain Vault and its PVCs
	$(VP) plain-remove

clean: tool ## Undo leftover faults, then delete the clusters, containers and artifacts; keeps the image cache
	$(VP) clean
	@# Go tests write reports in their own directories. The program deletes only its runs there, and no other files.
	@find suites fixtures -type d -name artifacts -prune | while read -r dir; do \
	  $(TOOL) --cluster $(CLUSTER) --artifacts "$$dir" clean </dev/null || exit; \
	done

##@ Google Kubernetes Engine

gke: tool ## Create a GKE cluster with the hardened stack in an empty project (PROJECT= REGION= HOST= SEAL=)
	@deploy/terraform/gke/example/cluster up

gke-down: tool ## Delete that cluster, including Vault's keys and snapshots (DELETE=the project ID)
	@deploy/terraform/gke/example/cluster down

PROJECT ?=
REGION  ?=
HOST    ?=
DELETE  ?=
# Accept these only from the command line, not from the environment. Some shells set HOST.
gke gke-down: export PROJECT :=
gke gke-down: export REGION :=
gke gke-down: export HOST :=
gke gke-down: export SEAL :=
gke gke-down: export DELETE :=
gke gke-down: export VAULTPROOF := $(abspath $(TOOL))
gke gke-down: export OUT := $(abspath $(BIN))/gke

##@ Development

tool: $(BIN)/modules-tool ## Build the program as bin/vaultproof
	@mkdir -p $(BIN)
	@$(PROGRESS) 'Build vaultproof' 'packages compiled' env $(BUILD) -v -ldflags '-s -w' -o $(TOOL) ./suites/cmd/vaultproof

# Prefix of a command that pauses the kind cluster, if one is running: even when idle, it uses as much
# CPU time as a compiler. Empty without Docker. The program is not rebuilt for this.
PAUSED = $$([[ -x $(TOOL) && -n $$(docker ps --quiet --filter label=io.x-k8s.kind.cluster=$(CLUSTER) --filter status=running 2>/dev/null) ]] && echo $(VP) pause-during)
# An alias, because `make -n` runs any recipe line that refers to MAKE directly.
AGAIN = $(MAKE) --no-print-directory
# One summary of all runs of `go test`: the skipped tests with their reasons, the failures and the totals.
SUMMARY = find $(BIN)/results -type f -exec cat {} + >$(BIN)/test-results.json; \
  $(BIN)/gotestsum --format none $1 --raw-command -- cat $(BIN)/test-results.json

TEST_MODE ?= unit
BASE      ?= HEAD
# What `make test` runs after the linter, for each value of TEST_MODE.
TESTS_unit := run-unit-tests
TESTS_race := run-race-tests

test: go ## Run the linter and the unit tests, without Docker (TEST_MODE=race runs those of `make unit` instead)
	@[[ -n '$(TESTS_$(TEST_MODE))' ]] || { echo 'TEST_MODE must be unit or race, not $(TEST_MODE)' >&2; exit 2; }
	@# Stop at the linter's findings. If the tests ran anyway, their output would hide why the command failed.
	@$(PAUSED) $(AGAIN) -o go lint $(TESTS_$(TEST_MODE))

test-changed: go ## Lint the packages that differ from a commit, and unit-test them and their importers (BASE=HEAD)
	@packages=$$(fixtures/setup/changed '$(BASE)' | xargs); \
	[[ -n $$packages ]] || { echo 'No package differs from $(BASE).'; exit; }; \
	tested=$$(fixtures/setup/importers $$packages | xargs); \
	$(PAUSED) $(AGAIN) -o go lint run-unit-tests PACKAGES="$$packages" TESTED="$$tested"

integration: go ## Also run the tests that start Vault, Terraform or a browser, sweep many cases, or build the repository
	@rm -f $(LINT_FAILURE); trap '($(SUMMARY)) || true; $(SHOW_LINT_FAILURE)' EXIT; $(PAUSED) $(AGAIN) -o go -j 2 --keep-going run-tests

unit: go ## Run the unit and integration tests, with the race detector where possible
	@$(PAUSED) $(AGAIN) -o go run-race-tests

# These packages mostly wait for real Vaults. They start first, and more packages run at a time than
# there are CPUs, so that compiling the others fills the waits. The EARLY ones need no library that
# the linter compiles, so they run concurrently with it.
EARLY   := ./bootstrap ./bootstrap/internal/restore ./fixtures/lab ./deploy/terraform/runner ./bootstrap/... ./deploy/terraform
WAITING := ./suites/internal/vaultcopy ./suites/internal/inspect/expiry ./suites/internal/upgrade/runbook \
  ./suites/internal/e2e/failedrequests ./suites/...
# These tests only run other programs, read or compile the sources, render pages, or repeat the checks
# thousands of times, which the race detector makes several times slower.
UNRACED := ./deploy/nightly ./deploy/terraform ./fixtures/cmd/lint/... ./fixtures/e2e/install/... ./fixtures/setup \
  ./fixtures/cmd/ci ./fixtures/internal/names ./fixtures/internal/pages \
  ./pkg/report ./suites/cmd/vaultproof ./suites/internal/e2e/failedrequests ./suites/internal/lint
# In these packages, only some tests omit the race detector.
PARTLY_RACED := ./deploy/terraform/runner
# $(call except,A,B) lists the packages of A that are not in B.
except = $$(go list $1 | grep -vxFf <(go list $2))

TOOLEXEC = -toolexec='bash "$(CURDIR)/fixtures/setup/toolexec" "$(abspath $(BIN))/locks"'
# $(call gotest,NAME) is `go test` that records its results under that name.
gotest = GOGC=400 $(BIN)/gotestsum --format pkgname-and-test-fails --format-hide-empty-pkg --hide-summary skipped,failed \
  --jsonfile $(BIN)/results/$1.json -- $(TOOLEXEC) -timeout 30m
# The race detector requires cgo, and recompiling every package. Disabling inlining outside the standard library reduces
# that time by a quarter. Go's own linker takes half the time of the C compiler's, and by default each test binary would
# wait a second before it exits.
RACE_ENV := CGO_ENABLED=1 GORACE=atexit_sleep_ms=50
RACE     := -p 4 -race -ldflags='-s -w -linkmode=internal' -gcflags='all=-dwarf=false -l' -gcflags=std=-dwarf=false

PACKAGES := ./...
TESTED    = $(PACKAGES)

run-unit-tests: test-runner
	trap '$(call SUMMARY,--hide-summary skipped); echo "make integration runs the skipped tests."' EXIT; \
	$(call gotest,unit) -ldflags='-s -w' -p 4 -short $(TESTED)

run-tests: run-early-tests run-other-tests

run-early-tests: test-programs
	source $(BIN)/programs.env; $(call gotest,early) -ldflags='-s -w' -p 4 $(EARLY)

# The EARLY tests continue after the linter has failed, and their summary would hide that, so its output is repeated last.
LINT_FAILURE := $(BIN)/logs/lint.txt
SHOW_LINT_FAILURE = [[ ! -e $(LINT_FAILURE) ]] || { cat $(LINT_FAILURE); echo "FAILED: make lint, so most tests did not run."; }

run-lint:
	@mkdir -p $(dir $(LINT_FAILURE)); MAKEFLAGS= $(AGAIN) -o go lint BIN=$(BIN) 2>&1 | tee $(LINT_FAILURE); rm $(LINT_FAILURE)

run-other-tests: run-lint test-programs
	source $(BIN)/programs.env; $(call gotest,other) -ldflags='-s -w' -p 9 $(call except,$(WAITING) ./...,$(EARLY))

run-race-tests: test-programs
	source $(BIN)/programs.env; trap '$(SUMMARY)' EXIT; status=0; \
	$(RACE_ENV) $(call gotest,race) $(RACE) $(call except,$(EARLY) $(WAITING) ./...,$(UNRACED)) || status=$$?; \
	$(call gotest,unraced) -ldflags='-s -w' -p 5 $(UNRACED) || status=$$?; \
	for package in $(PARTLY_RACED); do \
	  $(call gotest,unraced-$${package##*/}) -ldflags='-s -w' $$package \
	    -skip "$$(fixtures/setup/completed $(BIN)/results/race.json $$package)" || status=$$?; \
	done; \
	exit $$status

test-runner: go
	@# Deleting a file directly in BIN would change that directory's time, and so rerun every test that lists the checkout.
	@mkdir -p $(BIN)/results; rm -f $(BIN)/results/*; : >$(BIN)/test-results.json
	$(BUILD) -ldflags='-s -w' -o $(BIN)/ gotest.tools/gotestsum

test-programs: test-runner
	$(COMPILE) run -ldflags='-s -w' ./fixtures/cmd/images --mode $(IMAGES) --test-programs $(BIN)/programs >$(BIN)/programs.env

# With the race detector, for which `make unit` has compiled the libraries. `make e2e NAME=deploy` runs the skipped tests.
smoke: up ## Test the fixtures end to end on the kind cluster
	$(RACE_ENV) $(COMPILE) test $(TOOLEXEC) $(RACE) -timeout 20m -count=1 -v -tags e2e -skip 'TestASecondVault|TestEveryDrift|TestPatches' \
	  ./suites/internal/e2e/stack -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER)

VET = GOGC=800 nice -n 19 go vet -vettool=$(BIN)/lint

lint: go ## Run gofmt, vet and staticcheck
	@# Do not list the files with Git, which fails in a source archive and for root in a user's checkout.
	@unformatted=$$(gofmt -l $(filter-out bin/ dist/ artifacts/,$(wildcard */))); \
	if [[ -n "$$unformatted" ]]; then echo "gofmt: run gofmt -w on:"; echo "$$unformatted"; exit 1; fi
	@mkdir -p $(BIN)
	$(BUILD) $(TOOLEXEC) -ldflags '-s -w' -o $(BIN)/ ./fixtures/cmd/lint ./fixtures/cmd/lint/analyze
	$(VET) -tags e2e $(PACKAGES)
ifeq ($(PACKAGES),./...)
	@# In a workspace, this module has no version, so it is not compiled again for the examples.
	export GOWORK="$(abspath $(BIN))/examples.work"; : >"$$GOWORK"; go work use . suites/examples; $(VET) ./suites/examples/...
	@# The files that other build tags select.
	$(VET) -tags failpoints ./bootstrap/internal/failpoint
endif

vulnerabilities: go ## Check the code for calls of functions with known vulnerabilities
	@fixtures/setup/vulnerabilities

docs: go ## Regenerate the check catalog, the command reference and the list of Vault's changes
	go test ./suites -count=1 -run '^TestCatalogueIsUpToDate$$' -args --update-docs
	go test ./suites/internal/cli -count=1 -run '^TestReferenceIsUpToDate$$' -args --update-docs
	go test ./suites/internal/upgrade -count=1 -run '^TestPageIsUpToDate$$' -args --update-docs

QUESTION ?= matrix
VAULT    ?= vault
lab: go ## Crash the sidecar next to real Vaults, without a cluster (QUESTION=matrix|restore|race|scan|admins, VAULT=binary)
	@command -v $(VAULT) >/dev/null || { echo "Vault is missing: set VAULT=/path/to/vault; see https://developer.hashicorp.com/vault/install" >&2; exit 1; }
	@mkdir -p $(BIN)
	$(BUILD) -o $(BIN)/lab ./fixtures/cmd/lab
	GOFLAGS='$(OPTIMIZED)' $(BUILD) -tags failpoints -o $(BIN)/bootstrap-failpoints ./bootstrap
	$(BIN)/lab --vault "$$(command -v $(VAULT))" --bootstrap $(BIN)/bootstrap-failpoints $(QUESTION)

RELEASE_ARCHS   ?= amd64 arm64
RELEASE_SYSTEMS ?= linux darwin
release: go ## Build archives and checksums for Linux and macOS on amd64 and arm64 in dist/
	GOGC=400 GOFLAGS='$(OPTIMIZED)' fixtures/cmd/release/archives $(BIN) '$(RELEASE_ARCHS)' '$(RELEASE_SYSTEMS)'

help: ## Show this help
	@awk -F':.*## ' '/^##@ / {printf "%s%s:\n", gap, substr($$0, 5); gap = "\n"} /^[a-z0-9-]+:.*## / {printf "  %-19s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@printf '\nVariables:\n'
	@printf '  %-19s %s\n' \
	  'PROFILE=$(PROFILE)' 'checks to run: audit, smoke, failover, certify, ...; see suites/docs/profiles.md' \
	  'TRIALS=$(TRIALS)' 'injections of each fault; 0 uses the default of each check' \
	  'SEED=$(SEED)' 'seed of a run to replay; 0 picks a new one' \
	  'NAMESPACE=$(NAMESPACE)' 'namespace of the Vault to test' \
	  'TARGET=$(TARGET)' 'target file, instead of NAMESPACE' \
	  'ARTIFACTS=$(ARTIFACTS)' 'directory for reports' \
	  'CLUSTER=$(CLUSTER)' 'name of the kind cluster' \
	  'IMAGES=$(IMAGES)' 'source of the images: auto, pull or build' \
	  'VAULT_VERSION=$(VAULT_VERSION)' 'Vault version on kind; empty keeps the running one or uses the default' \
	  'KUBERNETES=$(KUBERNETES)' 'Kubernetes minor version on kind; empty keeps the running one or uses the default' \
	  'SEAL=$(SEAL)' 'seal on kind: shamir or gcpckms; empty keeps the running one or uses shamir' \
	  'VERBOSE=$(VERBOSE)' 'yes prints the log and every check' \
	  'ARGS=' 'more flags, such as ARGS="--run-checks TLS-*"'

suites: go
	@mkdir -p $(BIN)
	$(COMPILE) test -c -o $(BIN)/suites.test ./suites

go: $(BIN)/modules

# The program waits only for its own modules, not for those of tests and tools.
$(BIN)/modules: IMPORTERS := -test ./... tool
$(BIN)/modules-tool: IMPORTERS := ./suites/cmd/vaultproof
# These packages need few of the downloads, so they are compiled meanwhile.
$(BIN)/modules: MEANWHILE := $(if $(filter test integration,$(MAKECMDGOALS)),k8s.io/client-go/kubernetes/fake)
$(BIN)/modules-tool: MEANWHILE := cloud.google.com/go/secretmanager/apiv1

$(BIN)/modules $(BIN)/modules-tool: go.mod go.sum | machine
	@mkdir -p $(BIN)
	@MEANWHILE='$(MEANWHILE)' $(PROGRESS) 'Download modules' modules fixtures/setup/download $(IMPORTERS)
	@touch $@

# What the goals require on this machine in addition to Go. The check runs once, as the first step,
# so it covers all goals of the command.
CLUSTER_GOALS := certify up images cluster smoke tenants tenant-up
NEEDS = $(strip \
  $(if $(filter $(CLUSTER_GOALS),$(MAKECMDGOALS)),cluster) \
  $(if $(filter test test-changed integration,$(MAKECMDGOALS)),tests-without-race) \
  $(if $(filter unit,$(MAKECMDGOALS))$(filter race,$(TEST_MODE)),tests))

machine:
	@IMAGES=$(IMAGES) SETUP=$(SETUP) CLUSTER=$(CLUSTER) SETUP_COMMAND="make $(MAKECMDGOALS)" $(PROGRESS) 'Check machine' '' fixtures/setup/setup check go $(NEEDS)

##@ End-to-end tests

NAME    ?=
SETUPS  ?=
RELEASE ?= fc38991a
FLAVOR  ?= standard
STEP    ?= cluster
KEEP    ?= no
EXAMPLE ?= ...
VAULT_CHART ?=
E2E_TIMEOUT ?=
# Runs a row of .ci/e2e.yaml, which can use these variables. The tests treat kind as a user's cluster, and must not prompt.
E2E = VAULTPROOF_YES=true $(foreach name,VP CLUSTER IMAGES SEED SETUPS RELEASE FLAVOR STEP EXAMPLE E2E_TIMEOUT,$(name)='$($(name))') \
  $(foreach name,BIN TOOL ARTIFACTS,$(name)='$(abspath $($(name)))') \
  KEEP_CLUSTER=$(if $(filter yes,$(KEEP)),true,false) PAUSED="$(PAUSED)" go run ./fixtures/cmd/ci

e2e: go ## Run an end-to-end test of .ci/e2e.yaml (NAME=its name or all, ARGS=its flags); without NAME, list them
	@$(E2E) '$(NAME)' $(ARGS)

figures: ## Measure the outages in suites/FAILOVER.md (VAULT_CHART=a checkout of HashiCorp's chart); deletes the stack's data
	@$(AGAIN) e2e NAME=size E2E_TIMEOUT=3h ARGS='-test.run=NONE -test.bench=Figures $(ARGS)'
