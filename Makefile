# Start with `make certify` or `make test`. `make help` lists all targets.
SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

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
QUESTION  ?= matrix
VAULT     ?= vault
ENGINE    ?= terraform
TARGET    ?=
SETUPS    ?=
RUN       ?= $(ARTIFACTS)/latest
RELEASE   ?= 632afa0
PROJECT   ?=
REGION    ?=
HOST      ?=
DELETE    ?=
STEP      ?= cluster
KEEP      ?= no
FLAVOR    ?= standard
NAME      ?=
EXAMPLE   ?= ...
PREFIX    ?= $(HOME)/.local

# The default location of the official Go archive. It is often missing from PATH, for example under sudo.
export PATH := $(PATH):/usr/local/go/bin
# Use the same settings as the image builds (fixtures/images/compile.go), so that they share
# compiled libraries in the build cache.
export CGO_ENABLED := 0
export GOFLAGS     := -mod=readonly -trimpath -buildvcs=false -pgo=off -gcflags=all=-dwarf=false
# The lint target runs vet. Under `go test`, vet would analyze every dependency.
GOFLAGS += -vet=off
# Less frequent garbage collection reduces compile time by a tenth.
COMPILE := GOGC=400 go

# The race detector requires recompiling every dependency. Their speed does not matter in tests, so
# inlining is disabled for them, which reduces compile time by a quarter.
MODULE := github.com/vaultproof/vaultproof
RACE := -race -gcflags='all=-dwarf=false -l' -gcflags=std=-dwarf=false -gcflags=$(MODULE)/...=-dwarf=false
# `go test` that also records the results, so that one summary covers several runs.
RESULTS = $(BIN)/test-results.json
GO_TEST = go run ./fixtures/internal/gotest run $(RESULTS)
SUMMARY = go run ./fixtures/internal/gotest summary $(RESULTS)
TOOLEXEC = -toolexec='bash "$(CURDIR)/fixtures/internal/gotest/toolexec" "$(abspath $(BIN))/locks"'
TEST_FLAGS = $(TOOLEXEC) -timeout 20m
# These packages mostly wait for real Vaults. They start first, and more packages run at a time than
# there are CPUs, so that compiling the others fills the waits. The EARLY ones need no library that
# the linter compiles, so they run concurrently with it.
EARLY := ./bootstrap ./bootstrap/restore ./fixtures/lab ./pkg/terraform ./bootstrap/... ./deploy/terraform
WAITING := ./suites/internal/upgrade/rehearse ./suites/internal/expiry ./suites/internal/upgrade/runbook ./pkg/probe \
  ./suites/internal/failedrequests ./suites/...
# Compiles with the flags of `make tool`, and so reuses its libraries.
PLAIN_TEST = GOGC=400 $(GO_TEST) $(TEST_FLAGS) -ldflags='-s -w'
# The race detector requires cgo. Go's own linker takes half the time of the C compiler's, and by
# default each test binary would wait a second before it exits.
RACE_TEST = CGO_ENABLED=1 GOGC=400 GORACE=atexit_sleep_ms=50 $(GO_TEST) $(TEST_FLAGS) -p 4 $(RACE) -ldflags='-s -w -linkmode=internal'
# These tests only run other programs, read or compile the sources, render pages, or repeat the checks
# thousands of times, which the race detector makes several times slower.
UNRACED := ./deploy/nightly ./deploy/terraform ./fixtures/cmd/lint/... ./fixtures/install/... ./fixtures/setup \
  ./fixtures/internal/ci ./fixtures/internal/compat ./fixtures/internal/host ./fixtures/internal/pages \
  ./pkg/report ./suites/cmd/vaultproof ./suites/internal/failedrequests
# Some tests of these packages do not run with the race detector.
PARTLY_RACED := ./pkg/probe/... ./pkg/terraform
RACED = $$(go list $(EARLY) $(WAITING) ./... | grep -vxFf <(go list $(UNRACED)))
# Prefix of a command that pauses the kind cluster, if one is running: even when idle, it uses as much
# CPU time as a compiler. Empty without Docker. The program is not rebuilt for this.
PAUSED = $$([[ -x $(TOOL) && -n $$(docker ps --quiet --filter label=io.x-k8s.kind.cluster=$(CLUSTER) --filter status=running 2>/dev/null) ]] && echo $(VP) pause-during)

# The URL of govulncheck's database.
VULNERABILITIES := $(or $(GOVULNDB),https://vuln.go.dev)

# The stack's Vault on the kind cluster. Empty keeps a running version, and gives a new stack the default.
VAULT_VERSION ?=

# The kind cluster's minor version of Kubernetes. Empty keeps a running version, and gives a new cluster the default.
KUBERNETES ?=

RELEASE_ARCHS ?= amd64 arm64
RELEASE_SYSTEMS ?= linux darwin

BIN  := bin
TOOL := $(BIN)/vaultproof
# An alias, because `make -n` runs any recipe line that refers to MAKE directly.
AGAIN = $(MAKE) --no-print-directory
VP   := $(TOOL) --cluster $(CLUSTER) --images $(IMAGES) --artifacts $(ARTIFACTS)$(if $(filter yes,$(VERBOSE)), -v)
PROGRESS := fixtures/setup/progress
# Selects the Vault by target file or by namespace.
WHICH = $(if $(TARGET),--target $(abspath $(TARGET)),--namespace $(NAMESPACE))
# CI jobs often export VAULT_VERSION for other tools, which must not stop a run on their own cluster.
INHERITED_VERSION = $(and $(filter environment,$(origin VAULT_VERSION)),$(findstring -kubeconfig,$(ARGS))$(findstring -context,$(ARGS)))
WITH_VERSION = $(if $(VAULT_VERSION),$(if $(INHERITED_VERSION),,--vault-version $(VAULT_VERSION)))
WITH_KUBERNETES = $(if $(KUBERNETES),--kubernetes-version $(KUBERNETES))

##@ Test a Vault

# The program builds images from its sources, and looks for them in this directory (pkg/released).
INSTALLED_SOURCE = $(PREFIX)/share/vaultproof/source

.PHONY: install
install: tool ## Install the program in PREFIX/bin and its sources in PREFIX/share/vaultproof (PREFIX=~/.local)
	@[[ "$(PREFIX)" == /* ]] || { echo 'PREFIX must be an absolute path, such as PREFIX="$$HOME/.local"' >&2; exit 2; }
	@[[ ! . -ef "$(INSTALLED_SOURCE)" ]] || { echo "run make install in a checkout, not in the installed sources" >&2; exit 2; }
	rm -rf "$(INSTALLED_SOURCE)"
	mkdir -p "$(PREFIX)/bin" "$(INSTALLED_SOURCE)"
	tar -cf - --exclude artifacts --exclude .terraform --exclude '*.tfstate*' go.mod go.sum LICENSE bootstrap deploy fixtures pkg suites | tar -xof - -C "$(INSTALLED_SOURCE)"
	install -m 755 $(TOOL) "$(PREFIX)/bin/vaultproof"

.PHONY: certify
certify: tool ## Create the kind cluster and the hardened stack, run the checks, and print the verdict
	@$(VP) certify $(WHICH) $(WITH_VERSION) $(WITH_KUBERNETES) --profile $(PROFILE) --engine $(ENGINE) --seed $(SEED) --trials $(TRIALS) $(ARGS)

.PHONY: tenants
tenants: ## Create the tenant cluster and run only the tenancy checks (ENGINE=terraform|tofu)
	$(MAKE) certify PROFILE=tenancy

.PHONY: leakscan
leakscan: tool ## Search objects, logs, node disks and artifacts for Vault's unseal keys and tokens
	$(VP) $(WHICH) $(ARGS) leakscan

.PHONY: rejudge
rejudge: tool ## Evaluate the promises of a stored run again, without a cluster (RUN=artifacts/ID)
	$(TOOL) rejudge "$(RUN)"

.PHONY: checks
checks: suites ## List the checks
	$(BIN)/suites.test --list

.PHONY: recover
recover: tool ## Undo the faults that an interrupted run left behind
	$(VP) recover

# Deprecated: `make certify` validates its flags before it creates anything.
.PHONY: asked
asked: tool
	@said=$$($(VP) certify --list --profile $(PROFILE) --seed $(SEED) --trials $(TRIALS) $(ARGS) 2>&1) || { echo "$$said" >&2; exit 2; }

##@ Local kind cluster

.PHONY: up
up: tool ## Create the cluster, and deploy Secret Manager, Chaos Mesh and the hardened stack
	@$(VP) up $(WITH_VERSION) $(WITH_KUBERNETES)

.PHONY: images
images: tool ## Build or pull every image (IMAGES=auto|pull|build)
	@$(VP) images $(WITH_KUBERNETES)

.PHONY: cluster
cluster: tool ## Create only the multi-zone kind cluster, unless it exists
	@$(VP) cluster $(WITH_KUBERNETES)

.PHONY: cluster-down
cluster-down: tool ## Delete the kind cluster and the tenant cluster
	$(VP) cluster-down

.PHONY: tenant-up
tenant-up: up ## Create the tenant cluster
	$(VP) tenant-up

.PHONY: tenant-down
tenant-down: tool ## Delete the tenant cluster and keep the stack
	$(VP) tenant-down

.PHONY: plain
plain: tool ## Install an example Vault with a Helm chart's defaults, to see findings (requires `make up`)
	$(VP) plain

.PHONY: plain-remove
plain-remove: tool ## Delete the plain Vault and its PVCs
	$(VP) plain-remove

.PHONY: clean
clean: tool ## Undo leftover faults, then delete the clusters, containers and artifacts; keeps the image cache
	$(VP) clean

##@ Google Kubernetes Engine

.PHONY: gke
gke: tool ## Create a GKE cluster with the hardened stack in an empty project (PROJECT= REGION= HOST=)
	@deploy/terraform/gke/example/cluster up

.PHONY: gke-down
gke-down: tool ## Delete that cluster, including Vault's keys and snapshots (DELETE=the project ID)
	@deploy/terraform/gke/example/cluster down

# Accept these only from the command line, not from the environment. Some shells set HOST.
gke gke-down: export PROJECT :=
gke gke-down: export REGION :=
gke gke-down: export HOST :=
gke gke-down: export DELETE :=
gke gke-down: export VAULTPROOF := $(abspath $(TOOL))
gke gke-down: export OUT := $(abspath $(BIN))/gke

##@ Development

.PHONY: tool
tool: $(BIN)/modules-tool ## Build the program as bin/vaultproof
	@mkdir -p $(BIN)
	@$(PROGRESS) 'Build vaultproof' 'packages compiled' env $(COMPILE) build -v -ldflags '-s -w' -o $(TOOL) ./suites/cmd/vaultproof

.PHONY: test
test: go ## Run the linter and all unit tests, without Docker or the race detector
	@trap '$(SUMMARY)' EXIT; $(PAUSED) $(AGAIN) -o go -j 2 --keep-going run-tests

.PHONY: unit
unit: go ## Run the unit tests, with the race detector where possible
	@$(PAUSED) $(AGAIN) -o go run-race-tests

.PHONY: run-tests
run-tests: run-early-tests run-other-tests

.PHONY: run-early-tests
run-early-tests: test-programs
	source $(BIN)/programs.env; $(PLAIN_TEST) -p 4 $(EARLY)

.PHONY: run-other-tests
run-other-tests: lint test-programs
	source $(BIN)/programs.env; $(PLAIN_TEST) -p 9 $$(go list $(WAITING) ./... | grep -vxFf <(go list $(EARLY)))

# After `make test`, the second run is cached.
.PHONY: run-race-tests
run-race-tests: test-programs
	source $(BIN)/programs.env; trap '$(SUMMARY)' EXIT; status=0; \
	$(RACE_TEST) $(RACED) || status=$$?; \
	$(PLAIN_TEST) -p 5 $(PARTLY_RACED) $(UNRACED) || status=$$?; \
	exit $$status

.PHONY: test-programs
test-programs: go
	@# Deleting the file would change the time of its directory, and so rerun every test that lists the checkout.
	@: >$(RESULTS)
	$(COMPILE) run -ldflags='-s -w' ./fixtures/images/cmd/images --mode $(IMAGES) --test-programs $(BIN)/programs >$(BIN)/programs.env

.PHONY: smoke
smoke: up ## Test the fixtures end to end on the kind cluster
	@# With the race detector, for which `make unit` has compiled the libraries.
	$(RACE_TEST) -count=1 -tags e2e -skip '$(DEPLOYMENTS)' ./fixtures/environment/e2e -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER)

VET = GOGC=800 nice -n 19 go vet -vettool=$(BIN)/lint

.PHONY: lint
lint: go ## Run gofmt, vet and staticcheck
	@# Do not list the files with Git, which fails in a source archive and for root in a user's checkout.
	@unformatted=$$(gofmt -l $(filter-out bin/ dist/ artifacts/,$(wildcard */))); \
	if [[ -n "$$unformatted" ]]; then echo "gofmt: run gofmt -w on:"; echo "$$unformatted"; exit 1; fi
	@mkdir -p $(BIN)
	$(COMPILE) build $(TOOLEXEC) -ldflags '-s -w' -o $(BIN)/ ./fixtures/cmd/lint ./fixtures/cmd/lint/analyze
	@# vet would compile the fake clients without TOOLEXEC, which takes longer.
	$(COMPILE) build $(TOOLEXEC) k8s.io/client-go/kubernetes/fake
	$(VET) -tags e2e ./...
	@# In a workspace, this module has no version, so it is not compiled again for the examples.
	export GOWORK="$(abspath $(BIN))/examples.work"; : >"$$GOWORK"; go work use . suites/examples; $(VET) ./suites/examples/...
	@# The files that other build tags select.
	$(VET) -tags failpoints ./bootstrap/failpoint
	$(VET) -tags race ./pkg/probe/internal/raced

.PHONY: vulnerabilities
vulnerabilities: go ## Check the code for calls of functions with known vulnerabilities
	@# If the database is unreachable, report that the check did not run. Any other error fails the
	@# target. Testing the connection first avoids compiling govulncheck unnecessarily.
	@if command -v curl >/dev/null && [[ "$(VULNERABILITIES)" == http* ]] && ! curl -fsS -m 10 -o /dev/null "$(VULNERABILITIES)/index/db.json" 2>/dev/null; then \
	  echo "vulnerability check: NOT RUN, because its database is unreachable from this machine" >&2; \
	elif out=$$(go tool govulncheck ./... 2>&1); then echo "$$out"; \
	elif grep -qE 'dial tcp|no such host|i/o timeout|proxyconnect' <<<"$$out"; then \
	  echo "vulnerability check: NOT RUN, because its database is unreachable from this machine" >&2; \
	else echo "$$out" >&2; exit 1; fi

.PHONY: docs
docs: go ## Regenerate the check catalog, the command reference and the list of Vault's changes
	go test ./suites -count=1 -run '^TestCatalogueIsUpToDate$$' -args --update-docs
	go test ./suites/cli -count=1 -run '^TestReferenceIsUpToDate$$' -args --update-docs
	go test ./suites/internal/upgrade -count=1 -run '^TestPageIsUpToDate$$' -args --update-docs

.PHONY: lab
lab: go ## Crash the sidecar next to real Vaults, without a cluster (QUESTION=matrix|restore|race|pace|idle|scan|admins, VAULT=binary)
	@command -v $(VAULT) >/dev/null || { echo "Vault is missing: set VAULT=/path/to/vault; see https://developer.hashicorp.com/vault/install" >&2; exit 1; }
	@mkdir -p $(BIN)
	$(COMPILE) build -o $(BIN)/lab ./fixtures/cmd/lab
	$(COMPILE) build -tags failpoints -o $(BIN)/bootstrap-failpoints ./bootstrap
	$(BIN)/lab --vault "$$(command -v $(VAULT))" --bootstrap $(BIN)/bootstrap-failpoints $(QUESTION)

# The release uses the version of the images, so that a commit builds reproducibly with a given
# Go version.
.PHONY: release
release: go ## Build archives and checksums for Linux and macOS on amd64 and arm64 in dist/
	@rm -rf dist && mkdir -p dist $(BIN)
	$(COMPILE) build -o $(BIN)/release ./fixtures/cmd/release
	@# The other files are the same for every system: the programs among them go into Linux images.
	version=$$(sed -n 's/.*OwnVersion *= "\(.*\)"/\1/p' fixtures/images/versions.go); \
	for arch in $(RELEASE_ARCHS); do \
	  dir=dist/$$arch; mkdir $$dir; \
	  GOARCH=$$arch $(BIN)/release files $$dir; \
	  git archive HEAD fixtures/images LICENSE | tar -x -C $$dir; \
	  cp fixtures/cmd/release/README.txt $$dir/; \
	  for system in $(RELEASE_SYSTEMS); do \
	    name=vaultproof_$${version}_$${system}_$$arch; mv $$dir dist/$$name; dir=dist/$$name; \
	    GOOS=$$system GOARCH=$$arch $(COMPILE) build -ldflags '-s -w' -o $$dir/vaultproof ./suites/cmd/vaultproof; \
	    tar -C dist --sort=name --format=gnu --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=u+w,go-w,a+rX -c $$name | gzip -9n >$$dir.tar.gz; \
	  done; \
	  rm -rf $$dir; \
	done
	cd dist && sha256sum *.tar.gz >SHA256SUMS

.PHONY: help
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
	  'VAULT_VERSION=$(VAULT_VERSION)' 'Vault version on kind; empty keeps the running version' \
	  'KUBERNETES=$(KUBERNETES)' 'Kubernetes minor version on kind; empty keeps the running version' \
	  'VERBOSE=$(VERBOSE)' 'yes prints the log of the setup' \
	  'ARGS=' 'more flags, such as ARGS="--run-checks TLS-*"'

.PHONY: suites
suites: go
	@mkdir -p $(BIN)
	$(COMPILE) test -c -o $(BIN)/suites.test ./suites

.PHONY: go
go: $(BIN)/modules

# The program waits only for its own modules, not for those of tests and tools.
$(BIN)/modules: IMPORTERS := -test ./... tool
$(BIN)/modules-tool: IMPORTERS := ./suites/cmd/vaultproof

# Downloads are retried, and what has been fetched is kept. Go downloads only GOMAXPROCS modules at
# a time. The standard library needs no download, so it is compiled meanwhile.
$(BIN)/modules $(BIN)/modules-tool: go.mod go.sum | machine
	@mkdir -p $(BIN)
	@$(PROGRESS) 'Download modules' modules $(SHELL) -c '\
	$(COMPILE) build net/http go/types html/template log/slog testing >/dev/null 2>&1 & \
	trap wait EXIT; \
	for pause in 5 15 45 0; do \
	  GOMAXPROCS=16 go list -deps $(IMPORTERS) 2>&1 >/dev/null | tee $@.log | grep --line-buffered "^go: downloading"; \
	  if ((PIPESTATUS[0] == 0)); then exit 0; fi; \
	  sleep $$pause; \
	done; cat $@.log; exit 1'
	@rm -f $@.log && touch $@

# What the goals require on this machine in addition to Go. The check runs once, as the first step,
# so it covers all goals of the command.
CLUSTER_GOALS := certify up images cluster smoke tenants tenant-up sabotage e2e %-test
NEEDS = $(strip \
  $(if $(filter $(CLUSTER_GOALS),$(MAKECMDGOALS)),cluster) \
  $(if $(filter test,$(MAKECMDGOALS)),tests-without-race) \
  $(if $(filter unit,$(MAKECMDGOALS)),tests))

.PHONY: machine
machine:
	@IMAGES=$(IMAGES) SETUP=$(SETUP) CLUSTER=$(CLUSTER) SETUP_COMMAND="make $(MAKECMDGOALS)" $(PROGRESS) 'Check machine' '' fixtures/setup/setup check go $(NEEDS)

##@ End-to-end tests

# Every end-to-end test that `make smoke` does not run. The matrix in .github/workflows/e2e.yml has the same names.
E2E_NAMES := plain foreign reports upgrade-check rehearse gateway sabotage takeover upgrade restarts install deploy own-cluster shapes oracle audit manifests nightly examples pull
# The target of a name is NAME-test, with these exceptions.
E2E_TARGET_sabotage := sabotage
E2E_TARGET_reports  := foreign-test
# Two names divide the tests of foreign-test between them.
FOREIGN_TESTS := .
e2e: FOREIGN_TESTS := $(if $(filter reports,$(NAME)),TestReports,TestForeignVaults)
# Checked while the Makefile is read, before a cluster is created.
ifneq ($(filter e2e,$(MAKECMDGOALS)),)
ifneq ($(words $(NAME)) $(words $(filter $(NAME),$(E2E_NAMES))) $(findstring %,$(NAME)),1 1 )
$(error $(if $(NAME),unknown NAME "$(NAME)",NAME is required): run `make e2e NAME=...` with one of: $(E2E_NAMES))
endif
endif

.PHONY: e2e
e2e: $(foreach name,$(filter $(E2E_NAMES),$(NAME)),$(or $(E2E_TARGET_$(name)),$(name)-test)) ## Run one end-to-end test (NAME=its name, ARGS=its flags); without NAME, list the names

.PHONY: plain-test
plain-test: plain suites ## Test that the suites report exactly the known weaknesses of the plain Vault
	go test -count=1 -timeout 20m -tags e2e ./suites/internal/e2e/plain -v -args --kubeconfig "$$($(VP) kubeconfig)" --suites "$(abspath $(BIN)/suites.test)" $(ARGS)

.PHONY: foreign-test
foreign-test: up suites ## Test third-party setups: the common chart, PostgreSQL, standalone (SETUPS=chart,five), and reported outages (SETUPS=reports)
	go test -count=1 -timeout 0 -tags e2e -run '$(FOREIGN_TESTS)' ./suites/internal/e2e/foreign -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) \
	  --suites "$(abspath $(BIN)/suites.test)" --setups "$(SETUPS)" --reports "$(abspath $(ARTIFACTS))/foreign" $(ARGS)

.PHONY: shapes-test
shapes-test: cluster ## Run the failover profile on common deployments of Vault (ARGS="--shapes chart-kms")
	go test -count=1 -timeout 0 -tags e2e ./suites/internal/e2e/shapes -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) \
	  --vaultproof "$(abspath $(TOOL))" --reports "$(abspath $(ARTIFACTS))/shapes" $(ARGS)

.PHONY: audit-test
audit-test: up ## Test that the audit profile creates nothing and needs only its documented permissions, and measure it (ARGS=--tokens=50000)
	go test -count=1 -timeout 60m -tags e2e ./suites/internal/e2e/audit -v -args --cluster $(CLUSTER) --images $(IMAGES) --kubeconfig "$$($(VP) kubeconfig)" --vaultproof "$(abspath $(TOOL))" $(ARGS)

.PHONY: manifests-test
manifests-test: cluster ## Test that rendered manifests run on kind without egress, and that a breaking change gets NO
	go test -count=1 -timeout 60m -tags e2e ./suites/internal/e2e/manifests -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) \
	  --vaultproof "$(abspath $(TOOL))" $(ARGS)

.PHONY: nightly-test
nightly-test: up ## Run the nightly CronJob three times, break Vault before the third, and test the message, the alert and the retrieved page
	go test -count=1 -timeout 30m -tags e2e ./suites/internal/e2e/nightly -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) \
	  --vaultproof "$(abspath $(TOOL))" --reports "$(abspath $(ARTIFACTS))/nightly" $(ARGS)

.PHONY: oracle-test
oracle-test: cluster ## Compare the answers of the upgrade gate with real upgrades (ARGS=-test.run=TestOracle/sound)
	go test -count=1 -timeout 0 -parallel 2 -tags e2e ./suites/internal/e2e/oracle -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) \
	  --vaultproof "$(abspath $(TOOL))" $(ARGS)

.PHONY: gateway-test
gateway-test: up suites ## Test ingress through a TLSRoute: passthrough must pass, TLS termination must fail
	go test -count=1 -timeout 20m -tags e2e ./suites/internal/e2e/gateway -v -args --kubeconfig "$$($(VP) kubeconfig)" --suites "$(abspath $(BIN)/suites.test)" $(ARGS)

.PHONY: sabotage
sabotage: up suites ## Test that a killed run leaves nothing behind, and that no broken Vault or missing prerequisite is certified
	go test -count=1 -timeout 120m -tags e2e ./suites/internal/e2e/sabotage -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) \
	  --suites "$(abspath $(BIN)/suites.test)" --vaultproof "$(abspath $(TOOL))" $(ARGS)

.PHONY: upgrade-check-test
upgrade-check-test: up tool ## Test that `vaultproof upgrade check` finds breaking changes and modifies nothing
	go test -count=1 -timeout 20m -tags e2e ./suites/internal/e2e/upgradecheck -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) --vaultproof "$(abspath $(TOOL))" $(ARGS)

.PHONY: rehearse-test
rehearse-test: up ## Test that an upgrade rehearsal detects a lost policy and open egress
	go test -count=1 -timeout 60m -tags e2e ./suites/internal/e2e/rehearse -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) $(ARGS)

.PHONY: upgrade-test
upgrade-test: cluster ## Test an upgrade of Vault 1.20.4 under load with a pod killed, its rollback, and a version that cannot start (ARGS=--from=1.19.0)
	go test -count=1 -timeout 30m -tags e2e ./suites/internal/e2e/upgrade -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) $(ARGS)

.PHONY: restarts-test
restarts-test: go ## Test that deletions, drains and an upgrade fail no request; recreates the stack (ARGS="-test.run=TestRestarts/drains --restarts 2")
	$(COMPILE) test -count=1 -timeout 0 -ldflags='-s -w' -tags e2e ./suites/internal/e2e/restarts -v -args --cluster $(CLUSTER) --images $(IMAGES) $(ARGS)

.PHONY: takeover-test
takeover-test: cluster ## Test that `make up` takes over the stack of commit RELEASE with its data; requires a cluster without a stack
	rm -rf $(BIN)/$(RELEASE) && mkdir -p $(BIN)/$(RELEASE)/fixtures/cmd/deploy
	git archive $(RELEASE) | tar -x -C $(BIN)/$(RELEASE)
	cp fixtures/takeover/testdata/deploy.go $(BIN)/$(RELEASE)/fixtures/cmd/deploy/main.go
	cd $(BIN)/$(RELEASE) && $(COMPILE) build -o bin/ ./fixtures/cmd/deploy ./bootstrap
	go test -count=1 -timeout 20m -tags e2e ./suites/internal/e2e/takeover -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) --images $(IMAGES) \
	  --released "$(abspath $(BIN)/$(RELEASE)/bin)" --vaultproof "$(abspath $(TOOL))" $(ARGS)

# The end-to-end tests that deploy Vaults of their own.
DEPLOYMENTS := TestASecondVault|TestEveryDrift

.PHONY: deploy-test
deploy-test: up ## Deploy and remove a second Vault, and test that a redeployment fixes drift
	go test -count=1 -timeout 20m -tags e2e -run '$(DEPLOYMENTS)' ./fixtures/environment/e2e -v -args --kubeconfig "$$($(VP) kubeconfig)" --cluster $(CLUSTER) $(ARGS)

.PHONY: own-cluster-test
own-cluster-test: images ## Run the documented commands on a new kind cluster with its own registry (FLAVOR=standard|managed|autopilot, STEP=cluster|push|deploy|library|certify|nightly|restarts|remove or FIRST..LAST, KEEP=yes)
	$(VP) pause-during go test -count=1 -timeout 0 -tags e2e ./suites/internal/e2e/owncluster -v -args --vaultproof "$(abspath $(TOOL))" \
	  --dir "$(abspath $(BIN))/own-cluster" --images $(IMAGES) --flavor $(FLAVOR) --step $(STEP) $(if $(filter yes,$(KEEP)),--keep) --more "$(ARGS)"

.PHONY: pull-test
pull-test: go ## Run the README's first command as an ordinary user who pulls images; requires root and dockerd 26 or later
	$(PAUSED) go test -count=1 -timeout 0 -tags e2e -run 'TestFirstRun' ./fixtures/images -v -args $(ARGS)

.PHONY: install-test
install-test: go ## Follow the README from a Git URL: install, run certify --manifests, and test a module that imports the library
	go test -count=1 -timeout 0 -tags e2e ./suites/internal/e2e/install -v -args $(ARGS)

.PHONY: examples-test
examples-test: go ## Run the Go examples; they create and delete the kind cluster unless it exists (EXAMPLE=certify)
	$(COMPILE) test -C suites/examples -ldflags='-s -w' -timeout 120m -v ./$(EXAMPLE) $(ARGS)
