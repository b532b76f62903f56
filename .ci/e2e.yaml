# The end-to-end tests. `make e2e` lists them, `make e2e NAME=...` runs one, and .github/workflows/e2e.yml runs each
# nightly on a runner of its own. These run all of a row's cases. A new test needs only a row here. The doc.go of each
# package describes its flags.
#
# `make e2e NAME=all` runs the rows in this order, each with the one case that SEED selects. It deletes the kind cluster
# first. The rows then share the cluster and the stack, until one fails or spoils them. ARGS="mutants size" selects rows.
#
#   measured  duration of one run on 2 cores, without the setup that `needs` names; omit it until it is measured
#   timeout   minutes, at most 50; E2E_TIMEOUT=2h overrides it for one run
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
#             the stack also gets the flags of fixtures/e2e/harness.
#
# Only for NAME=all:
#
#   cases     up to 12 parts of the test, which take turns; without them, the row runs whole and requires `measured`
#               estimate  minutes on 2 cores, estimated from `measured` and the test's steps
#               run       a regular expression for the entire name of the test and of each level of subtests
#               package   replaces the row's package
#   cleanup   shell commands that remove what the test leaves running
#   spoils    the next row needs a new cluster
#
# Cases at the same position run together, so order them to spread the long ones. `go test ./fixtures/cmd/ci`
# verifies that the cases cover the tests, and that the estimates of every seed add up to at most 185 minutes.
#
# prepare, cleanup and args can use the variables that E2E in the Makefile sets.

- name: chart
  purpose: deploy/chart and the fixes that lint prints work with HashiCorp's chart.
  measured: 1.3 min # on a busy machine
  timeout: 10
  needs: nothing
  variable: VAULT_CHART # a checkout of hashicorp/vault-helm
  package: ./suites/internal/e2e/chart

- name: rotation
  purpose: A key rotation and its repeat survive a kill at every step, with both seals and both versions of Vault.
  measured: 11.4 min # two of the tests, which run in parallel, on a busy machine
  timeout: 50
  needs: nothing
  package: ./bootstrap
  run: TestSweep
  prepare: eval "$(go run ./fixtures/cmd/images -test-programs bin/programs)"
  cases:
    - {estimate: 9, run: TestSweepShamir}
    - {estimate: 9, run: TestSweepOldVaultKMS}
    - {estimate: 9, run: TestSweepOldVaultShamir}
    - {estimate: 9, run: TestSweepKMS}
    - {estimate: 7, run: TestSweepTornRekey|TestSweepLostLeadership|TestSweepOnePod}
    - {estimate: 7, run: TestSweepOldVaultTornRekey|TestSweepJoinAfterATornRekey}

- name: lab
  purpose: A first start that is killed at any step loses no key, and GCP auth admits only the listed accounts.
  timeout: 50
  needs: nothing
  package: ./fixtures/lab
  run: TestFull
  pause: true
  prepare: eval "$(go run ./fixtures/cmd/images -test-programs bin/programs)"
  cases:
    - {estimate: 5, run: TestFullMatrixShamir}
    - &logins {estimate: 0.5, run: TestFullAdminLogins} # repeats for the seeds that have no time for a matrix
    - {estimate: 5, run: TestFullMatrixKMS}
    - *logins
    - {estimate: 5, run: TestFullMatrixOldVaultShamir}
    - *logins
    - *logins
    - *logins
    - {estimate: 5, run: TestFullMatrixOldVaultKMS}

- name: robustness
  purpose: Random operations, faults and mistakes lose no keys and no write, and stop no Vault without its name.
  measured: 44.4 min # 30 seeds, four at a time, on a busy machine
  timeout: 50
  needs: nothing
  package: ./bootstrap/internal/robustness
  run: TestRobustness
  pause: true
  prepare: eval "$(go run ./fixtures/cmd/images -test-programs bin/programs)"
  cases:
    - {estimate: 18, run: TestRobustness.*}

- name: two-vaults
  purpose: A restore supersedes a Vault with Cloud KMS, and stops no running Vault after an outage of the key store.
  measured: 0.6 min
  timeout: 10
  needs: nothing
  package: ./bootstrap
  run: TestTwoVaults|TestACloneWithCloudKMS
  prepare: eval "$(go run ./fixtures/cmd/images -test-programs bin/programs)"

# The first cluster.
- name: takeover
  purpose: The stack of commit RELEASE is updated without a failed request, and keeps its data.
  measured: 2.9 min # and 2 min for the cluster
  timeout: 20
  needs: empty-cluster
  package: ./suites/internal/e2e/takeover
  prepare: |
    release=$BIN/${RELEASE:?}
    rm -rf "$release"
    mkdir -p "$release/fixtures/cmd/deploy"
    git archive "$RELEASE" | tar -x -C "$release"
    cp suites/internal/e2e/takeover/testdata/deploy.go "$release/fixtures/cmd/deploy/main.go"
    GOGC=400 go build -C "$release" -o bin/ ./fixtures/cmd/deploy ./bootstrap ./bootstrap/cmd/supervisor
  args: --released "$release/bin" "$@"
  spoils: true # the stack keeps the version of Vault that the release deployed

# The second cluster, without the stack at first.
- name: upgrade
  purpose: An upgrade under load survives a pod kill, rolls back, and stops at a version that cannot start.
  measured: 10.5 min # on a busy machine
  timeout: 30
  needs: cluster
  package: ./suites/internal/e2e/upgrade
  cases:
    - {estimate: 3, run: TestUpgrade/a_version_that_cannot_start}
    - {estimate: 2, run: TestGitOpsWithOnePod}
    - {estimate: 5, run: TestUpgrade/upgrade_and_rollback}
    - {estimate: 3, run: TestUpgrade/watch}

- name: oracle
  purpose: After GO, a real upgrade serves its clients. After NO, it fails as predicted.
  measured: 24.4 min # on a busy machine
  timeout: 40
  needs: cluster
  package: ./suites/internal/e2e/oracle
  args: -test.parallel 2 "$@"
  cases:
    - {estimate: 4.5, run: TestOracle/shape/chart-kms}
    - {estimate: 4.5, run: TestOracle/shape/chart-script}
    - {estimate: 2.5, run: TestOracle/defect/(setcap|mlock-unset|syntax)}
    - {estimate: 2.5, run: TestOracle/defect/(file-capability|dropped-capabilities)}
    - {estimate: 4.5, run: TestOracle/shape/operator}
    - {estimate: 2, run: TestOracle/defect/duplicate-.*}
    - {estimate: 2, run: TestOracle/defect/storage-.*}
    - {estimate: 2, run: TestOracle/defect/tls-.*}
    - {estimate: 2, run: TestOracle/defect/(seal-added|missing-secret)}
    - {estimate: 2.5, run: TestOracle/defect/(denied-list|audit-mode|templated-wildcard)}
    - {estimate: 3.5, run: TestOracle/sound/(plain-manifest|ipc-lock)}
    - {estimate: 3, run: TestOracle/sound/(chart-defaults|audit-prefix)}

- name: shapes
  purpose: The profile failover and lint raise no false alarm on common deployments.
  measured: 29.4 min # on a busy machine, without the readiness and cronjob-restarts cases
  timeout: 50
  needs: cluster
  package: ./suites/internal/e2e/shapes
  cases:
    - {estimate: 4, run: TestShapes/chart-manual}
    - {estimate: 3.5, run: TestShapes/single-raft}
    - {estimate: 3, run: TestShapes/chart-awskms}
    - {estimate: 4.5, run: TestShapes/chart-tls}
    - {estimate: 2.5, run: TestShapes/readiness}
    - {estimate: 9, run: TestShapes/cronjob-restarts}
    - {estimate: 2.5, run: TestShapes/external}
    - {estimate: 8.5, run: TestShapes/chart-kms}
    - {estimate: 2, run: TestShapes/readiness-slow}
    - {estimate: 3, run: TestShapes/chart-script-cronjob}
    - {estimate: 2, run: TestShapes/single-file}

- name: refusals
  purpose: A defect that only a restart would expose blocks that restart, also if it arises during the run.
  measured: 6.5 min # on a busy machine
  timeout: 20
  needs: cluster
  package: ./suites/internal/e2e/refusals
  cases:
    - {estimate: 2, run: TestOnePod}
    - {estimate: 3, run: TestThreePods}

# It closes the cluster's egress, which the setup of the stack reopens.
- name: manifests
  purpose: Rendered manifests reach nothing outside the cluster, and only a breaking change gets NO.
  measured: 5.7 min # without the gate
  timeout: 50
  needs: cluster
  package: ./suites/internal/e2e/manifests
  cases:
    - {estimate: 2, run: TestRehearse.*}
    - {estimate: 1.5, run: TestCertify}
    - {estimate: 2.5, run: Test.*Egress.*}
    - {estimate: 1.5, run: TestADrainThatABudgetBlocksFails}
    - {estimate: 10, run: TestGateRefusesBrokenRouting}
    - {estimate: 10, run: TestGateDrainsOnAnotherKubernetes}
    - {estimate: 10, run: TestGateCertifies}
    - {estimate: 3, run: TestFirstPod/initializes-once}
    - {estimate: 3, run: TestFirstPod/initializes-again}
    - {estimate: 2.5, run: TestFirstPod/reads-placeholder}

# The second cluster with the stack.
- name: audit
  purpose: The profile audit creates nothing, and stays within its permissions and memory.
  measured: 1.7 min
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/audit

- name: gateway
  purpose: The ingress checks pass through a TLSRoute, and fail once the gateway terminates TLS.
  measured: 1.3 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/gateway

- name: plain
  purpose: On a chart's defaults, each weakness is reported, and no other.
  measured: 0.9 min # on a busy machine
  timeout: 10
  needs: stack
  package: ./suites/internal/e2e/plain
  prepare: $VP plain
  cleanup: $VP plain-remove

- name: foreign
  purpose: The findings of third-party setups are reported, and each passes once they are accepted.
  measured: 4.4 min
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/foreign
  run: TestForeignVaults
  args: --setups "$SETUPS" "$@"
  cases:
    - {estimate: 2, run: TestForeignVaults/standalone}
    - {estimate: 1, run: TestForeignVaults/balancer}
    - {estimate: 1.5, run: TestForeignVaults/postgresql}

- name: reports
  purpose: A check finds the cause of each outage that operators reported, before any fault.
  measured: 15.1 min # on a busy machine
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/foreign
  run: TestReports
  args: --setups "$SETUPS" "$@"
  cases:
    - {estimate: 3, run: TestReports/unnoticed}
    - {estimate: 2.5, run: TestReports/exhausted}
    - {estimate: 2.5, run: TestReports/clients}
    - {estimate: 2, run: TestReports/(reinstalled|meshed)}
    - {estimate: 2.5, run: TestReports/lapsed}
    - {estimate: 2.5, run: TestReports/damaged}
    - {estimate: 2.5, run: TestReports/elections}
    - {estimate: 2.5, run: TestReports/drifted}
    - {estimate: 2.5, run: TestReports/renewed}
    - {estimate: 2.5, run: TestReportsWithClients}

- name: mutants
  purpose: Each broken Vault is reported on the promise that it violates, and on no other.
  measured: 29.8 min # on a busy machine
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/sabotage
  run: TestMutants
  cases:
    - {estimate: 3.5, run: TestMutants/unbroken-raft}
    - {estimate: 3.5, run: TestMutants/(frozen-labels|pinned-service|second-active-label)}
    - {estimate: 3.5, run: TestMutants/(standby-while-down|slow-entrypoint)}
    - {estimate: 2.5, run: TestMutants/script-picks-.*}
    - {estimate: 3, run: TestMutants/.*-at-start}
    - {estimate: 3, run: TestMutants/older-(volumes|snapshot)}
    - {estimate: 2.5, run: TestMutants/(volume-older-than-run|older-tokens|unbroken-file)}
    - {estimate: 3, run: TestMutants/(key-.*-on-restart|bare-unsealer)}
    - {estimate: 4, run: TestMutants/unseals-.*}
    - {estimate: 3.5, run: TestMutants/(returns-empty|leader-waits-for-lease)}
    - {estimate: 3, run: TestMutants/key-(always-logged|logged-elsewhere|logged-on-stop)}
    - {estimate: 3.5, run: TestMutants/(frozen-in-partition|selects-standbys|one-pod-cannot-label)}

- name: sabotage
  purpose: A killed run leaves nothing behind. A slow Vault, a run without Chaos Mesh and the story on a mutant fail.
  measured: 9.1 min # without the story
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/sabotage
  run: TestNothingIsLeft|TestWithoutChaosMesh|TestWrongSelector|TestSlowedStack|TestStoryFails
  cases:
    - {estimate: 2, run: (TestWithoutChaosMesh|TestWrongSelector)}
    - {estimate: 3.5, run: TestNothingIsLeft}
    - {estimate: 4, run: TestSlowedStack}
    - {estimate: 1.5, run: TestStoryFailsForAPinnedService}

- name: bystander
  purpose: Commands, library calls and recover change a third party's Vault only as side-effects.md says.
  measured: 15.5 min # on a busy machine
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/bystander
  cases:
    - {estimate: 4.5, run: TestBystander/(cordoned_node|expired_cordon)}
    - {estimate: 4.5, run: TestBystander/(audit|mount|deploy|remove|rollback|pending)_.*}
    - {estimate: 4, run: TestBystander/library_.*}
    - {estimate: 4.5, run: TestBystander/stop_.*}
    - {estimate: 4, run: TestBystander/killed_drain.*}
    - {estimate: 4, run: TestBystander/killed_Role_.*}
    - {estimate: 4, run: TestBystander/(read-only_commands|smoke)}
    - {estimate: 4, run: TestBystander/expired_Role_restriction}
    - {estimate: 4, run: TestBystander/expired_hold}
    - {estimate: 4.5, run: TestBystander/(killed_restart_then_seal|failover)}

- name: nightly
  purpose: The CronJobs report a broken Vault and a truncated backup in their messages, alerts and page.
  measured: 18.3 min # on a busy machine
  timeout: 45
  needs: stack
  package: ./suites/internal/e2e/nightly
  prepare: >-
    command -v promtool && command -v prometheus-pushgateway ||
    $(command -v sudo) apt-get install -y -qq --no-install-recommends prometheus prometheus-pushgateway
  cases:
    - {estimate: 3.5, run: TestBrokenVaultIsReported}
    - {estimate: 3.5, run: TestTruncatedBackupIsReported}
    - {estimate: 2.5, run: TestOwnVaultWithoutAStoredToken}
    - {estimate: 1, run: TestSetupGivesEachVaultItsNightlyRun|TestSetupRevokesOneJob}
    - {estimate: 3.5, run: TestJobsOfTheStack}

- name: manual
  purpose: The commands of the manual's jobs work on the reference Vault. KEEP=yes leaves it running.
  timeout: 50
  needs: stack
  package: ./suites/internal/e2e/manual
  prepare: command -v promtool || $(command -v sudo) apt-get install -y -qq --no-install-recommends prometheus
  args: --keep="$KEEP_CLUSTER" "$@"
  cases:
    - {estimate: 1.5, run: TestManual/(clients|lint)}
    - {estimate: 1.5, run: TestManual/seal}
    - {estimate: 6, run: TestManual/nightly}
    - {estimate: 2, run: TestManual/(install|dry-run)}
    - {estimate: 2.5, run: TestManual/gate}
    - {estimate: 2, run: TestOnePodWithManualUnsealing}
    - {estimate: 4.5, run: TestManual/upgrade-and-rollback}
    - {estimate: 2.5, run: TestManual/revoked-key}
    - {estimate: 4.5, run: TestManual/failover}
    - {estimate: 1.5, run: TestAuditOfATypicalVault}
    - {estimate: 9.5, run: TestVerifyOnTheReferenceVault}
    - {estimate: 1.5, run: TestManual/audit}

- name: upgrade-check
  purpose: The upgrade check reports deliberate problems, and changes nothing even if it is killed.
  measured: 3.6 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/upgradecheck
  cases:
    - {estimate: 2, run: TestStandaloneVault}
    - {estimate: 2, run: (TestChartDefaults|TestNextStart)}

- name: rehearse
  purpose: A rehearsal detects a lost policy and missing isolation, its rollback works, and a drill recovers a lost Vault.
  measured: 15.3 min # on a busy machine, without TestDrill*
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/rehearse
  cases:
    - {estimate: 1.5, run: (TestEgressPolicyIsDetected|TestAKilledRehearsalIsRecoveredFrom)}
    - {estimate: 3.5, run: TestAnUpgradeFromABackupWithAnUnsealScript/gate}
    - {estimate: 2, run: TestADrillWithAWSKMS}
    - {estimate: 3.5, run: TestAnUpgradeFromABackupWithAnUnsealScript/backup}
    - {estimate: 3.5, run: TestHealthyVaultUpgradesAndRollsBack}
    - {estimate: 1.5, run: TestDrillOfTheStack}
    - {estimate: 4.5, run: TestTransitSeal}
    - {estimate: 3.5, run: TestDrillThatIsKilledKeepsEgressClosed}
    - {estimate: 4, run: TestDrillOfTheReferenceVault}
    - {estimate: 5, run: TestDrillOfALostVault}

- name: deploy
  purpose: A second Vault is deployed and removed, a redeployment corrects drift, and patches apply on kind.
  measured: 4.1 min # on a busy machine
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/stack
  run: TestASecondVault|TestEveryDrift|TestPatches # `make smoke` runs the others
  cases:
    - {estimate: 2.5, run: (TestEveryDriftIsCorrected|TestPatchesOnKind)}
    - {estimate: 2, run: TestASecondVault.*}

- name: recovery
  purpose: A lost quorum is recovered, the CA and keys replaced, and the certificate renews itself. Replaces volumes, not data.
  measured: 5.9 min # on a busy machine, and 4.8 min for the renewal and the audit records
  timeout: 30
  needs: stack
  package: ./suites/internal/e2e/recovery
  cases:
    - {estimate: 1.5, run: (TestQuorumIsNotLost|TestLostQuorum)}
    - {estimate: 2, run: (TestReplaceTheCA|TestAuditRecordsSurviveTheirPod)}
    - {estimate: 5, run: TestCertificateRenewsItself}
    - {estimate: 4, run: TestRotateTheKeys}
    - {estimate: 1, run: TestLostQuorumWithoutNodes}

- name: gitops
  purpose: cert-manager issues, takes over and renews; the printed manifests pass smoke and sync with a pod down.
  measured: 8.2 min # on a busy machine
  timeout: 30
  needs: cluster
  package: ./suites/internal/e2e/gitops
  prepare: | # with the CRDs of a killed run, up would wait for cert-manager
    kubectl --kubeconfig "$($VP kubeconfig)" delete crd -l vaultproof.test/owner=gitops
    $VP up
  cases:
    - {estimate: 2.5, run: TestCertManagerInstalledBeforeTheStack}
    - {estimate: 3, run: TestCertManagerTakesOverAndRenewsUnderLoad}
    - {estimate: 5.5, run: TestPrintedManifests}

- name: tenant-faults
  purpose: Tenants log in and keep their leases during faults (TEN-11).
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
  cleanup: $VP tenant-down # also for tenant-faults, which shares the tenant cluster

- name: library
  purpose: Library tests verify the promises and gates, and combine faults, also compiled and vendored in another module.
  timeout: 45
  needs: stack
  package: ./suites/internal/e2e/library
  cases:
    - {estimate: 3, run: TestCompiledTestsRunOutsideTheirModuleOnTheStack}
    - {estimate: 5, run: TestVendoredTestsRunOnTheReferenceVault}
    - &promises {estimate: 1.3, run: (TestAFailoverVerifiesEveryPromise|TestRestartIsRefusedWithoutTheTLSSecret)}
    - &sequence {estimate: 1.3, run: (TestSequenceOfOwnObjects|TestInjectWithinAScenarioGetsOneLine)}
    - {estimate: 1.3, run: TestDrainDuringAKeyStoreOutage}
    - {estimate: 1.3, run: (TestRotationDuringAPartition|TestSnapshot)}
    - {estimate: 1.8, run: TestDrainFailsIfTheOutageIsNotInEffect}
    - {estimate: 1.8, run: TestFlappingLink}
    - {estimate: 2, run: TestStackInItsOwnNamespace}
    - *sequence # the short cases repeat, because the other seeds have no time for a longer one
    - {estimate: 2, run: TestOverlapFailsIfTheUnsealerIsBroken}
    - *promises

- name: gameday
  purpose: A held zone loss fires its alert in a real Prometheus, ends on an expression, and expires after a kill.
  timeout: 25
  needs: stack
  package: ./suites/internal/e2e/gameday
  prepare: command -v prometheus || $(command -v sudo) apt-get install -y -qq --no-install-recommends prometheus
  cases:
    - {estimate: 4, run: TestKilledRunLeavesNoFault}
    - {estimate: 4.7, run: TestHeldZoneLossFiresItsAlert}
    - {estimate: 1.5, run: TestExpressionEndsTheFault}
    - {estimate: 2, run: TestInterruptKeepsTheOverrunAndEvaluatesTheWrites}
    - {estimate: 1, run: (TestDeletedRuleFailsTheRun|TestUnreachablePrometheusIsInconclusive)}

- name: degraded
  purpose: The stack fails over from a degraded pod, but never needlessly. ARGS="--trials 1 --hold 20s" is shorter.
  timeout: 50
  needs: stack
  package: ./suites/internal/e2e/degraded
  skip: TestSidecar
  cases:
    - {estimate: 5, run: TestDegradedActivePod/stalled-disk}
    - {estimate: 3, run: TestLossOfAPeerAfterAMove|TestEvictionAfterAMove}
    - {estimate: 6, run: TestCheckFailsWithTheSettingOff}
    - {estimate: 5, run: TestNoNeedlessFailover}
    - {estimate: 1, run: TestStalledDiskDuringAKeyStoreOutage}
    - {estimate: 1, run: TestLeadershipDoesNotCircle.*|TestStandbyThatLosesLargePackets}
    - {estimate: 3, run: (TestSlowDiskWhileAStandbyIsCutOffFromRaft|TestAuditCollectorOutage|TestBlockedLogOfAQuietVault)}
    - {estimate: 5, run: TestDegradedActivePod/blocked-port}
    - {estimate: 5, run: TestDegradedActivePod/packet-loss}
    - {estimate: 5, run: TestDegradedActivePod/starved-cpu}
    - {estimate: 5, run: TestDegradedActivePod/slow-disk}
    - {estimate: 2.5, run: (TestFrozenSidecar.*|TestFullConnectionTable)}

- name: sidecar
  purpose: No bad mounted file fails a request. With one sidecar down, a crash of the leader costs at most 5 s.
  measured: 8.4 min # on a busy machine
  timeout: 25
  needs: stack
  package: ./suites/internal/e2e/degraded
  run: TestSidecar
  cases:
    - {estimate: 3, run: TestSidecarDownDuringACrash}
    - {estimate: 7, run: TestSidecarSurvivesMountedFiles}

# These use the running stack, and would otherwise create their own.
- name: examples
  purpose: The Go examples pass. EXAMPLE=certify selects one, and ARGS are flags of go test.
  measured: 25.1 min
  timeout: 40
  needs: docker
  module: suites/examples
  package: ./$EXAMPLE
  skip: TestBugs|TestTenantIsDeletedAfterItsDatabase
  args: -p 1 -short "$@" # compiling the next example would take CPU time from the running one
  cases:
    - {estimate: 2.5, run: TestLongOutage, package: ./checkout}
    - {estimate: 4.5, run: TestOrders, package: ./orders}
    - {estimate: 3, run: TestShop, package: ./agent}
    - {estimate: 2, run: TestFrozenVault, package: ./checkout}
    - {estimate: 5, run: TestCheckout, package: ./checkout}
    - {estimate: 3, run: TestVault, package: ./certify}
    - {estimate: 3, run: TestClients, package: ./clients}
    - {estimate: 1.5, run: TestShop, package: ./e2eframework}

- name: bugs
  purpose: vaulttest's Verify fails each buggy client for the right reason. ARGS=-clients=panic selects clients.
  measured: 10.7 min # only TestBugsInProduction, on a busy machine
  timeout: 50
  needs: docker
  module: suites/examples
  package: ./bugs
  cases:
    - {estimate: 10, run: TestBugs}
    - {estimate: 9, run: TestBugsWithSecretsAndLogins}
    - {estimate: 2, run: TestTenantIsDeletedAfterItsDatabase}
    - {estimate: 9, run: TestBugsInProduction}

- name: install
  purpose: The README's commands work from a Git URL, and so do the suites, the story and the tests of another module.
  measured: 6.5 min # without the suites and the story
  timeout: 40
  needs: docker
  package: ./suites/internal/e2e/install
  cases:
    - {estimate: 4, run: TestREADME}
    - {estimate: 2, run: TestStoryOnANamedCluster}
    - {estimate: 3.5, run: TestStoryOnKind}
    - {estimate: 3, run: TestLibraryOnKind}
    - {estimate: 4, run: TestSuitesWithGoTest}
    - {estimate: 2, run: TestSuitesWithGinkgo}

- name: disaster
  purpose: The runbooks recover from a lost cluster and region, verify a snapshot first, and migrate an existing Vault.
  measured: 9.8 min # on a busy machine, without the subtest serving and the migration
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/disaster
  cases:
    - {estimate: 11, run: TestLostCluster}
    - {estimate: 9.5, run: TestMigration}

# These three are the last on the stack, because they replace or fill its data.
- name: restarts
  purpose: Planned restarts fail no request and lose no write. Recreates the stack, which deletes Vault's data.
  measured: 8.1 min
  timeout: 40
  needs: docker
  package: ./suites/internal/e2e/restarts
  args: --cluster "$CLUSTER" --images "$IMAGES" "$@"
  cases:
    - {estimate: 1.5, run: TestRestarts/new-volume}
    - {estimate: 1.5, run: TestRestarts/drains}
    - {estimate: 1.5, run: TestRestarts/rollout}
    - {estimate: 4, run: TestRestarts/(older-release|upgrade)}
    - {estimate: 1.5, run: TestRestarts/deletions}
    - {estimate: 2, run: TestRestarts/sidecar}

# The package also has the benchmark that prints the measured outages: see its doc.go.
- name: size
  purpose: A large Vault is filled and tested within its time and memory. The data stays until `make cluster-down`.
  timeout: 40
  needs: stack
  package: ./suites/internal/e2e/size
  cases:
    - {estimate: 8.5, run: TestSize/reference/(fill|audit)}
    - {estimate: 1.5, run: TestSize/tenth/(fill|audit)}
    - {estimate: 9.5, run: TestSize/reference/(fill|quick)}
    - {estimate: 4, run: TestSize/tenth/(fill|quick)}

- name: kms
  purpose: With a Cloud KMS seal, Vault survives a crash during a KMS outage, and restores after a key rotation.
  timeout: 20
  needs: stack
  package: ./suites/internal/e2e/kms
  spoils: true # it replaces the stack
  cases:
    - {estimate: 2, run: TestSnapshotFromBeforeARotation}
    - {estimate: 1.5, run: TestHoldThatArrivesWhileVaultWaits}
    - {estimate: 2.5, run: TestAllPodsCrashDuringAnOutage}
    - {estimate: 2.5, run: TestSealAll}
    - {estimate: 1, run: TestChangeOfTheSealIsRefused}

# These create and delete clusters of their own.
- name: pull
  purpose: The README's first command works for an ordinary user who pulls images. Requires root and dockerd 26.
  measured: 6.5 min
  timeout: 40
  needs: docker # Debian 13's docker.io is new enough, and Debian 12's is not
  package: ./deploy/images
  run: TestFirstRun
  pause: true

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
  cases:
    - {estimate: 5, run: TestOwnCluster/(cluster|push|deploy|certify)}
    - {estimate: 12, run: TestOwnCluster/(cluster|push|deploy|library)}
    - {estimate: 5, run: TestOwnCluster/(cluster|push|deploy|remove)}
    - {estimate: 12, run: TestOwnCluster/(cluster|push|deploy|nightly)}
