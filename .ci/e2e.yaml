# The end-to-end tests. `make e2e` lists them, `make e2e NAME=...` runs one, and .github/workflows/e2e.yml runs each
# nightly on a runner of its own. A new test needs only a row here. The doc.go of each package describes its flags.
#
#   measured  duration of one run on 2 cores, without the setup that `needs` names; omit it until it is measured
#   timeout   minutes, at most 40; E2E_TIMEOUT=2h overrides it for one run
#   needs     nothing        only Go
#             docker         Docker; the test creates its clusters
#             images         the images and the program; the test creates its cluster
#             cluster        the kind cluster
#             empty-cluster  the kind cluster without a stack: run `make cluster-down` first
#             stack          the hardened stack of `make up`
#   variable  an environment variable that the user must set
#   module    the directory of the Go module, if it is not the main one
#   run, skip the selectors of `go test`; without them, all tests of the package run
#   pause     pauses a running kind cluster during the test
#   prepare   shell commands that run after the setup
#   args      the test's own flags, as shell words. "$@" is ARGS, and is the default. A test that needs a cluster or
#             the stack also gets the flags of fixtures/harness.
#
# prepare and args can use the variables that E2E in the Makefile sets.

- name: chart
  purpose: deploy/chart and the fixes that lint prints work with HashiCorp's chart.
  measured: 1.3 min # on a busy machine
  timeout: 10
  needs: nothing
  variable: VAULT_CHART # a checkout of hashicorp/vault-helm
  package: ./suites/internal/e2e/chart

- name: plain
  purpose: On a chart's defaults, each weakness is reported, and no other.
  measured: 0.9 min # on a busy machine
  timeout: 10
  needs: stack
  package: ./suites/internal/e2e/plain
  prepare: $VP plain

- name: foreign
  purpose: The findings of third-party setups are reported, and each passes once they are accepted.
  measured: 4.4 min
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/foreign
  run: TestForeignVaults
  args: --setups "$SETUPS" "$@"

- name: reports
  purpose: A check finds the cause of each outage that operators reported, before any fault.
  measured: 15.1 min # on a busy machine
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/foreign
  run: TestReports
  args: --setups "$SETUPS" "$@"

- name: shapes
  purpose: The profile failover and lint raise no false alarm on common deployments.
  measured: 29.4 min # on a busy machine
  timeout: 40
  needs: cluster
  package: ./suites/internal/e2e/shapes

- name: mutants
  purpose: Each broken Vault is reported on the promise that it violates, and on no other.
  measured: 29.8 min # on a busy machine
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/sabotage
  run: TestMutants

- name: sabotage
  purpose: A killed run leaves nothing behind, and a slow Vault or a run without Chaos Mesh is not certified.
  measured: 9.1 min
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/sabotage
  run: TestNothingIsLeft|TestWithoutChaosMesh|TestWrongSelector|TestSlowedStack

- name: bystander
  purpose: Commands, library calls and recover change a third party's Vault only as side-effects.md says.
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/bystander

- name: audit
  purpose: The profile audit creates nothing, and stays within its permissions, time and memory.
  measured: 1.7 min
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/audit

- name: size
  purpose: A large Vault is filled and tested within its time and memory. The data stays until `make cluster-down`.
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/size

- name: manifests
  purpose: Rendered manifests reach nothing outside the cluster, and only a breaking change gets NO.
  measured: 5.7 min
  timeout: 40
  needs: cluster
  package: ./suites/internal/e2e/manifests

- name: gateway
  purpose: The ingress checks pass through a TLSRoute, and fail once the gateway terminates TLS.
  measured: 1.3 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/gateway

- name: nightly
  purpose: The CronJob reports a broken Vault in its message, its alert and the retrieved page.
  measured: 3.4 min # on a busy machine
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/nightly

- name: tenant-faults
  purpose: Tenants log in and keep their leases during faults (TEN-11). Two cores of 2.0 GHz are too slow.
  measured: 3.8 min
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/tenants
  run: TestTenantsDuringFaults

- name: tofu
  purpose: OpenTofu provisions tenants, reverts drift and completes an interrupted apply.
  measured: 1.8 min
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/tenants
  run: TestOpenTofu

- name: upgrade-check
  purpose: The upgrade check reports deliberate problems, and changes nothing even if it is killed.
  measured: 3.6 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/upgradecheck

- name: rehearse
  purpose: The upgrade rehearsal detects a lost policy and missing isolation, and its rollback works.
  measured: 15.3 min # on a busy machine
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/rehearse

- name: upgrade
  purpose: An upgrade under load survives a pod kill, rolls back, and stops at a version that cannot start.
  measured: 10.5 min # on a busy machine
  timeout: 30
  needs: cluster
  package: ./suites/internal/e2e/upgrade

- name: oracle
  purpose: After GO, a real upgrade serves its clients. After NO, it fails as predicted.
  measured: 24.4 min # on a busy machine
  timeout: 40
  needs: cluster
  package: ./suites/internal/e2e/oracle
  args: -test.parallel 2 "$@"

- name: restarts
  purpose: Planned restarts fail no request and lose no write. Recreates the stack, which deletes Vault's data.
  measured: 8.1 min
  timeout: 40
  needs: docker
  package: ./suites/internal/e2e/restarts
  args: --cluster "$CLUSTER" --images "$IMAGES" "$@"

- name: takeover
  purpose: The command up keeps the data of the stack of commit RELEASE.
  measured: 2.9 min # and 2 min for the cluster
  timeout: 20
  needs: empty-cluster
  package: ./suites/internal/e2e/takeover
  prepare: |
    release=$BIN/${RELEASE:?}
    rm -rf "$release"
    mkdir -p "$release/fixtures/cmd/deploy"
    git archive "$RELEASE" | tar -x -C "$release"
    cp fixtures/takeover/testdata/deploy.go "$release/fixtures/cmd/deploy/main.go"
    GOGC=400 go build -C "$release" -o bin/ ./fixtures/cmd/deploy ./bootstrap
  args: --released "$release/bin" "$@"

- name: deploy
  purpose: A second Vault is deployed and removed, a redeployment corrects drift, and patches apply on kind.
  measured: 4.1 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./fixtures/environment/e2e
  run: TestASecondVault|TestEveryDrift|TestPatches # `make smoke` runs the others

- name: gitops
  purpose: cert-manager issues, takes over and renews; the printed manifests alone pass smoke.
  measured: 8.2 min # on a busy machine
  timeout: 30
  needs: cluster
  package: ./suites/internal/e2e/gitops
  prepare: | # with the CRDs of a killed run, up would wait for cert-manager
    kubectl --kubeconfig "$($VP kubeconfig)" delete crd -l vaultproof.test/owner=gitops
    $VP up

- name: own-cluster
  purpose: The documented commands deploy, certify and remove the stack on a bare cluster.
  measured: 22.6 min
  timeout: 40
  needs: images
  package: ./suites/internal/e2e/owncluster
  pause: true
  args: >-
    --vaultproof "$TOOL" --images "$IMAGES" --dir "$BIN/own-cluster" --keep="$KEEP_CLUSTER" --more "$*"
    --flavor "$FLAVOR" --step "$STEP"

- name: managed
  purpose: With taints, restricted Pod Security and a slow kube-proxy, smoke passes and restarts fail no request.
  measured: 5.2 min
  timeout: 20
  needs: images
  package: ./suites/internal/e2e/owncluster
  run: TestOwnCluster
  skip: TestOwnCluster/(library|nightly)|TestOwnCluster/certify/profile
  pause: true
  args: --vaultproof "$TOOL" --images "$IMAGES" --dir "$BIN/own-cluster" --flavor managed --step cluster..restarts "$@"

- name: autopilot
  purpose: The stack deploys and passes smoke on a cluster that also refuses privileged and host-network pods.
  measured: 3.4 min
  timeout: 20
  needs: images
  package: ./suites/internal/e2e/owncluster
  run: TestOwnCluster
  skip: TestOwnCluster/library|TestOwnCluster/certify/(interrupt|profile)
  pause: true
  args: --vaultproof "$TOOL" --images "$IMAGES" --dir "$BIN/own-cluster" --flavor autopilot --step cluster..certify "$@"

- name: library
  purpose: A library test verifies all four promises, and is refused a restart from which Vault would not recover.
  measured: 1.3 min
  timeout: 30
  needs: docker
  package: ./suites/internal/e2e/library

- name: examples
  purpose: The Go examples pass. EXAMPLE=certify selects one, and ARGS are flags of go test.
  measured: 25.1 min
  timeout: 40
  needs: docker
  module: suites/examples
  package: ./$EXAMPLE
  skip: TestBugs|TestTenantIsDeletedAfterItsDatabase
  args: -p 1 -short "$@" # compiling the next example would take CPU time from the running one

- name: bugs
  purpose: vaulttest's Verify fails each buggy client for the right reason. ARGS=-clients=panic selects clients.
  measured: 8.3 min
  timeout: 30
  needs: docker
  module: suites/examples
  package: ./bugs

- name: install
  purpose: The README's commands work from a Git URL, and so do the tests of another module.
  measured: 6.5 min
  timeout: 40
  needs: docker
  package: ./suites/internal/e2e/install

- name: pull
  purpose: The README's first command works for an ordinary user who pulls images. Requires root and dockerd 26.
  measured: 6.5 min
  timeout: 40
  needs: docker
  package: ./fixtures/images
  run: TestFirstRun
  pause: true
