# Test cases for the alert rules, in the series notation of Prometheus rule tests, with one sample
# every 15 s: "1x4" is five samples of 1, "0+1x4" counts up, "_" is a missing sample, and "stale"
# ends a series. "fires" is when the alert first fires; without it, the alert must not fire.
# cases_test.go runs them with promtool.
interval: 15s
cases:
  - name: a pod stays sealed
    alert: VaultSealed
    series:
      vaultproof_sealed{namespace="vault",pod="vault-0"}: 0x3 1x8
      vaultproof_held{namespace="vault",pod="vault-0"}: '0x12'
    fires: 2m
  - name: a pod restarts and is unsealed immediately
    alert: VaultSealed
    series:
      vaultproof_sealed{namespace="vault",pod="vault-0"}: 0x3 1 0x8
      vaultproof_held{namespace="vault",pod="vault-0"}: '0x12'
  - name: a pod is held sealed, another one is not sealed
    alert: VaultSealed
    series:
      vaultproof_sealed{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_held{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_sealed{namespace="vault",pod="vault-1"}: '0x12'
      vaultproof_held{namespace="vault",pod="vault-1"}: '0x12'
  - name: a hold on one pod does not excuse another
    alert: VaultSealed
    series:
      vaultproof_sealed{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_held{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_sealed{namespace="vault",pod="vault-1"}: 1x12
      vaultproof_held{namespace="vault",pod="vault-1"}: '0x12'
    fires: 1m

  - name: a clone serves next to production
    alert: VaultSecondDeployment
    series: {'vaultproof_warning{kind="second-vault",namespace="vault",pod="vault-0"}': _x4 1x24}
    fires: 6m
  - name: a restore supersedes the old Vault
    alert: VaultSecondDeployment
    series: {'vaultproof_warning{kind="second-vault",namespace="vault",pod="vault-0"}': _x4 1 stale _x24}

  - name: a certificate does not match its key
    alert: VaultMountedFileInvalid
    series: {'vaultproof_warning{kind="mounted-file",namespace="vault",pod="vault-0"}': 1x24}
    fires: 5m
  - name: the key is updated two minutes after its certificate
    alert: VaultMountedFileInvalid
    series: {'vaultproof_warning{kind="mounted-file",namespace="vault",pod="vault-0"}': 1x8 stale _x16}

  - name: a rotation is not repeated after its interruption
    alert: VaultSidecarWarning
    series: {'vaultproof_warning{kind="outdated-keys",namespace="vault",pod="vault-0"}': 1x44}
    fires: 10m
  - name: a warning has an alert of its own
    alert: VaultSidecarWarning
    series: {'vaultproof_warning{kind="second-vault",namespace="vault",pod="vault-0"}': 1x44}

  - name: a hold is set
    alert: VaultHeld
    series: {'vaultproof_held{namespace="vault",pod="vault-0"}': 0x3 1x8}
    fires: 2m
  - name: no hold is set
    alert: VaultHeld
    series: {'vaultproof_held{namespace="vault",pod="vault-0"}': '0x12'}

  - name: Vault hangs
    alert: VaultSilent
    series: {'vaultproof_vault_up{namespace="vault",pod="vault-0"}': 1x3 0x12}
    fires: 3m
  - name: Vault restarts
    alert: VaultSilent
    series: {'vaultproof_vault_up{namespace="vault",pod="vault-0"}': 1x3 0 1x8}

  - name: a node loses power
    alert: VaultPodUnreachable
    series: {'up{job="vault-sidecar",namespace="vault",pod="vault-0"}': 1x3 0x12}
    fires: 3m
  - name: the image of a new pod is being pulled
    alert: VaultPodUnreachable
    series: {'up{job="vault-sidecar",namespace="vault",pod="vault-0",instance="10.0.0.2:8210"}': _x3 0x5 1x8}
  - name: a pod was deleted
    alert: VaultPodUnreachable
    series: {'up{job="vault-sidecar",namespace="vault",pod="vault-0"}': 1x3 stale _x8}
  - name: the scrape of another job fails
    alert: VaultPodUnreachable
    series: {'up{job="vault",namespace="vault",pod="vault-0"}': '0x12'}

  - name: the scrape configuration was lost
    alert: VaultUnseen
    series: {'up{job="vault-sidecar",namespace="vault",pod="vault-0"}': 1x3 stale _x16}
    fires: 3m
  - name: every scrape fails
    alert: VaultUnseen
    series: {'up{job="vault-sidecar",namespace="vault",pod="vault-0"}': '0x20'}

  - name: no pod is active
    alert: VaultNoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x3 0x8
      vaultproof_active{namespace="vault",pod="vault-1"}: '0x12'
    fires: 2m
  - name: every pod is unreachable
    alert: VaultNoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x3 stale _x8
      up{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1x3 0x8
    fires: 2m
  - name: a failover is scraped late
    alert: VaultNoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x3 0x8
      vaultproof_active{namespace="vault",pod="vault-1"}: 0x4 1x7
      up{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1x12
  - name: another Vault has an active pod
    alert: VaultNoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: '0x8'
      vaultproof_active{namespace="vault-b",pod="vault-0"}: 1x8
    fires: 1m

  - name: two pods are active
    alert: VaultTwoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_active{namespace="vault",pod="vault-1"}: 0x3 1x8
    fires: 2m
  - name: a failover is scraped from the new active pod first
    alert: VaultTwoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x4 0x7
      vaultproof_active{namespace="vault",pod="vault-1"}: 0x3 1x8
  - name: the active pod is deleted, and its series remain for two scrapes
    alert: VaultTwoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x6 stale _x5
      vaultproof_active{namespace="vault",pod="vault-1"}: 0x3 1x8
  - name: two Vaults
    alert: VaultTwoActive
    series:
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x12
      vaultproof_active{namespace="vault-b",pod="vault-0"}: 1x12

  - name: every label update is rejected
    alert: VaultLabelWritesRefused
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="forbidden"}': _x3 7+7x8}
    fires: 2m
  - name: a webhook rejects one update
    alert: VaultLabelWritesRefused
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="invalid"}': 3x3 4x12}
  - name: rejections from the previous day
    alert: VaultLabelWritesRefused
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="forbidden"}': 7x40}
  - name: two pods had an update conflict
    alert: VaultLabelWritesRefused
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="conflict"}': 0+1x12}

  - name: a label differs from Vault's state
    alert: VaultLabelsPending
    series: {'vaultproof_labels_pending_seconds{namespace="vault",pod="vault-0"}': 0x3 0+15x12}
    fires: 2m45s
  - name: a label is late
    alert: VaultLabelsPending
    series: {'vaultproof_labels_pending_seconds{namespace="vault",pod="vault-0"}': 0x3 15 30 45 0x12}

  - name: a degraded pod stays active
    alert: VaultDegraded
    series: {'vaultproof_degraded{namespace="vault",pod="vault-0"}': 0x3 1x8}
    fires: 2m
  - name: a move is delayed briefly
    alert: VaultDegraded
    series: {'vaultproof_degraded{namespace="vault",pod="vault-0"}': 0x3 1 1 0x8}

  - name: the sidecar moves leadership
    alert: VaultLeaderMoved
    series: {'vaultproof_leader_moves_total{namespace="vault",pod="vault-0"}': 0x3 1x8}
    fires: 1m
  - name: an earlier move is forgotten in a restart
    alert: VaultLeaderMoved
    series: {'vaultproof_leader_moves_total{namespace="vault",pod="vault-0"}': 1x3 0x8}

  - name: the API server does not respond
    alert: VaultLabelAPIUnavailable
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 1x3 8+7x12}
    fires: 3m
  - name: one API request fails
    alert: VaultLabelAPIUnavailable
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 1x3 2x20}

  - name: the network policy lacks the new addresses of the control plane
    alert: VaultLabelAPICutOff
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 1x3 8+7x60}
    fires: 11m
  - name: a single-node control plane is upgraded
    alert: VaultLabelAPICutOff
    series: {'vaultproof_label_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 1x3 8+7x28 204x40}

  - name: the label is reverted repeatedly
    alert: VaultLabelFlapping
    series: {'vaultproof_label_repairs_total{namespace="vault",pod="vault-1"}': 0+2x20}
    fires: 1m30s
  - name: three failovers within a minute
    alert: VaultLabelFlapping
    series: {'vaultproof_label_repairs_total{namespace="vault",pod="vault-1"}': 0x3 1 2 3x20}

  - name: one device fails for the first time
    alert: VaultAuditDeviceFailing
    series:
      vault_audit_sink_failure{namespace="vault",pod="vault-0"}: _x20 4x4
      vault_audit_sink_success{namespace="vault",pod="vault-0"}: 0+9x24
    fires: 5m
  - name: one device fails again
    alert: VaultAuditDeviceFailing
    series: {'vault_audit_sink_failure{namespace="vault",pod="vault-0"}': 2x3 2+1x8}
    fires: 1m15s
  - name: every device works
    alert: VaultAuditDeviceFailing
    series:
      vault_audit_sink_success{namespace="vault",pod="vault-0"}: 0+9x12
      vault_audit_sink_failure{namespace="vault",pod="vault-1"}: stale _x12

  - name: requests were rejected because they could not be audited
    alert: VaultAuditBlocked
    series:
      vault_audit_log_request_failure{namespace="vault",pod="vault-0"}: 0x3 3x8
      vault_audit_log_response_failure{namespace="vault",pod="vault-0"}: '0x12'
    fires: 1m
  - name: a response was withheld because it could not be audited
    alert: VaultAuditBlocked
    series:
      vault_audit_log_request_failure{namespace="vault",pod="vault-0"}: '0x12'
      vault_audit_log_response_failure{namespace="vault",pod="vault-0"}: 0x3 3x8
    fires: 1m
  - name: every request is recorded
    alert: VaultAuditBlocked
    series:
      vault_audit_log_request_failure{namespace="vault",pod="vault-0"}: '0x12'
      vault_audit_log_response_failure{namespace="vault",pod="vault-0"}: '0x12'

  - name: the active Vault refuses requests
    alert: VaultRefusesRequests
    series:
      up{job="vault",namespace="vault",pod="vault-0"}: 1x3 0x8
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x12
    fires: 2m
  - name: a pod is no longer active
    alert: VaultRefusesRequests
    series:
      up{job="vault",namespace="vault",pod="vault-0"}: 1x3 0x8
      vaultproof_active{namespace="vault",pod="vault-0"}: 1x3 0x8
      vaultproof_active{namespace="vault",pod="vault-1"}: 0x3 1x8

  - name: Autopilot reports no failure tolerance
    alert: VaultQuorumAtRisk
    series: {'vault_autopilot_failure_tolerance{namespace="vault",pod="vault-0"}': 1x3 0x24}
    fires: 6m
  - name: one of three is sealed
    alert: VaultQuorumAtRisk
    series:
      <<: &two
        up{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1x32
        up{job="vault-sidecar",namespace="vault",pod="vault-1"}: 1x32
        vaultproof_vault_up{namespace="vault",pod="vault-0"}: 1x32
        vaultproof_vault_up{namespace="vault",pod="vault-1"}: 1x32
        vaultproof_sealed{namespace="vault",pod="vault-0"}: '0x32'
        vaultproof_sealed{namespace="vault",pod="vault-1"}: '0x32'
      up{job="vault-sidecar",namespace="vault",pod="vault-2"}: 1x32
      vaultproof_vault_up{namespace="vault",pod="vault-2"}: 1x32
      vaultproof_sealed{namespace="vault",pod="vault-2"}: 0x3 1x28
    fires: 6m
  - name: one of three is gone
    alert: VaultQuorumAtRisk
    series:
      <<: *two
      up{job="vault-sidecar",namespace="vault",pod="vault-2"}: 1x3 stale _x28
      vaultproof_vault_up{namespace="vault",pod="vault-2"}: 1x3 stale _x28
      vaultproof_sealed{namespace="vault",pod="vault-2"}: 0x3 stale _x28
    fires: 6m
  - name: one of three restarts
    alert: VaultQuorumAtRisk
    series:
      <<: *two
      vault_autopilot_failure_tolerance{namespace="vault",pod="vault-0"}: 1x32
      up{job="vault-sidecar",namespace="vault",pod="vault-2"}: 1x32
      vaultproof_vault_up{namespace="vault",pod="vault-2"}: 1x32
      vaultproof_sealed{namespace="vault",pod="vault-2"}: 0x3 1x1 0x28
  - name: one of three is replaced and has another address
    alert: VaultQuorumAtRisk
    series:
      <<: *two
      up{job="vault-sidecar",namespace="vault",pod="vault-2",instance="10.0.0.2:8210"}: 1x3 stale _x28
      up{job="vault-sidecar",namespace="vault",pod="vault-2",instance="10.0.0.9:8210"}: _x4 1x28
      vaultproof_vault_up{namespace="vault",pod="vault-2",instance="10.0.0.9:8210"}: _x4 1x28
      vaultproof_sealed{namespace="vault",pod="vault-2",instance="10.0.0.9:8210"}: _x4 0x28

  - name: a problem requires an admin
    alert: VaultBootstrapBlocked
    series:
      vaultproof_state{namespace="vault",pod="vault-0",state="serving"}: 1x3 stale _x8
      vaultproof_state{namespace="vault",pod="vault-0",state="blocked"}: _x4 1x8
    fires: 2m
  - name: the sidecar is making progress
    alert: VaultBootstrapBlocked
    series: {'vaultproof_state{namespace="vault",pod="vault-0",state="keys-stored"}': 1x12}

  - name: the key store fails
    alert: VaultCustodyFailing
    series: {'vaultproof_custody_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': _x3 2+3x20}
    fires: 4m
  - name: a failure of 30 seconds
    alert: VaultCustodyFailing
    series: {'vaultproof_custody_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 0x3 4 7 9x20}

  - name: the key store denies a new token version
    alert: VaultCustodyDenies
    series: {'vaultproof_custody_errors_total{namespace="vault",pod="vault-0",kind="denied"}': 3x239 6x239 9x239 12x239}
    fires: 3h
  - name: key store permissions propagate ten minutes after the first start
    alert: VaultCustodyDenies
    series: {'vaultproof_custody_errors_total{namespace="vault",pod="vault-0",kind="denied"}': 1+1x40 41x800}
  - name: the key store is unavailable for hours
    alert: VaultCustodyDenies
    series: {'vaultproof_custody_errors_total{namespace="vault",pod="vault-0",kind="unavailable"}': 1+1x800}

  - name: a token is not renewed
    alert: VaultTokenExpiring
    series: {'vaultproof_token_ttl_seconds{namespace="vault",pod="vault-0",token="provisioner"}': 43260-15x30}
    fires: 6m15s
  - name: a token is renewed after a third of its period
    alert: VaultTokenExpiring
    series: {'vaultproof_token_ttl_seconds{namespace="vault",pod="vault-0",token="provisioner"}': 57660-15x4 86400-15x30}

  - name: every snapshot fails
    alert: VaultSnapshotOverdue
    series: {'vaultproof_snapshot_overdue_seconds{namespace="vault",pod="vault-0"}': 0x3 3540+15x30}
    fires: 7m15s
  - name: a snapshot succeeds at the third attempt
    alert: VaultSnapshotOverdue
    series: {'vaultproof_snapshot_overdue_seconds{namespace="vault",pod="vault-0"}': 0x3 0+15x8 0x30}
  - name: no snapshots are taken
    alert: VaultSnapshotOverdue
    series: {'vaultproof_snapshot_overdue_seconds{namespace="vault",pod="vault-0"}': '0x36'}

  - name: the keys of a manual rekey were not stored
    alert: VaultStoredKeysInvalid
    series: {'vaultproof_keys_invalid{namespace="vault",pod="vault-0"}': 0x3 1x34}
    fires: 7m
  - name: the keys were disabled for a test, and the next check passes
    alert: VaultStoredKeysInvalid
    series: {'vaultproof_keys_invalid{namespace="vault",pod="vault-0"}': 0x3 1x20 0x20}

  - name: the newest snapshot does not restore
    alert: VaultSnapshotDoesNotRestore
    series: {'vaultproof_snapshot_drill_failed{namespace="vault",pod="vault-0"}': 0x3 1x30}
    fires: 6m
  - name: every snapshot restores
    alert: VaultSnapshotDoesNotRestore
    series: {'vaultproof_snapshot_drill_failed{namespace="vault",pod="vault-0"}': '0x36'}

  - name: no restore drill runs
    alert: VaultSnapshotDrillOverdue
    series: {'vaultproof_snapshot_drill_overdue_seconds{namespace="vault",pod="vault-0"}': 43140+15x36}
    fires: 6m15s
  - name: a restore drill runs at its next scheduled time
    alert: VaultSnapshotDrillOverdue
    series: {'vaultproof_snapshot_drill_overdue_seconds{namespace="vault",pod="vault-0"}': 21000+15x20 0x30}

  - name: a snapshot is dated in the future
    alert: VaultSnapshotFromTheFuture
    series: {'vaultproof_snapshots_future{namespace="vault",pod="vault-0"}': 0x3 1x80}
    fires: 16m
  - name: all snapshots are dated in the past
    alert: VaultSnapshotFromTheFuture
    series: {'vaultproof_snapshots_future{namespace="vault",pod="vault-0"}': '0x80'}

  - name: a certificate was not renewed
    alert: VaultCertificateExpiring
    series: {'vaultproof_certificate_ttl_seconds{namespace="vault",pod="vault-0"}': 604800-15x30}
    fires: 5m15s
  - name: a certificate is renewed in time
    alert: VaultCertificateExpiring
    series: {'vaultproof_certificate_ttl_seconds{namespace="vault",pod="vault-0"}': 2592000-15x30}
  - name: the CA expires in 90 days
    alert: VaultCAExpiring
    series: {'vaultproof_ca_ttl_seconds{namespace="vault",pod="vault-0"}': 7776000-15x30}
    fires: 5m15s
  - name: cert-manager is about to renew the CA
    alert: VaultCAExpiring
    series: {'vaultproof_ca_ttl_seconds{namespace="vault",pod="vault-0"}': 15552000-15x30}

  - name: a volume fills
    alert: VaultDiskFilling
    series:
      vaultproof_storage_free_bytes{namespace="vault",pod="vault-0"}: 300-20x5 190x30
      vaultproof_storage_size_bytes{namespace="vault",pod="vault-0"}: 1000x36
    fires: 6m30s
  - name: a volume has free space
    alert: VaultDiskFilling
    series:
      vaultproof_storage_free_bytes{namespace="vault",pod="vault-0"}: 210x36
      vaultproof_storage_size_bytes{namespace="vault",pod="vault-0"}: 1000x36

  - name: a large disk is nearly full, but has enough free space
    alert: VaultDiskFilling
    series:
      vaultproof_storage_free_bytes{namespace="vault",pod="vault-0"}: 3e9x36
      vaultproof_storage_size_bytes{namespace="vault",pod="vault-0"}: 1e12x36

  - name: Vault stays near its memory limit
    alert: VaultMemoryFilling
    series:
      vaultproof_memory_used_bytes{namespace="vault",pod="vault-0"}: 500x3 900x32
      vaultproof_memory_limit_bytes{namespace="vault",pod="vault-0"}: 1000x36
    fires: 6m
  - name: a new leader briefly needs more memory
    alert: VaultMemoryFilling
    series:
      vaultproof_memory_used_bytes{namespace="vault",pod="vault-0"}: 500x3 900x10 600x21
      vaultproof_memory_limit_bytes{namespace="vault",pod="vault-0"}: 1000x36
  - name: the live heap approaches GOMEMLIMIT
    alert: VaultMemoryFilling
    series:
      vaultproof_memory_used_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 750x60
      vaultproof_memory_limit_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1000x60
      go_memstats_heap_alloc_bytes{job="vault",namespace="vault",pod="vault-0"}: 550+20x7 550+20x7 550+20x7 550+20x7
      go_gc_gomemlimit_bytes{job="vault",namespace="vault",pod="vault-0"}: 750x60
    fires: 5m
  - name: garbage fills the heap up to GOMEMLIMIT
    alert: VaultMemoryFilling
    series:
      vaultproof_memory_used_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 750x60
      vaultproof_memory_limit_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1000x60
      go_memstats_heap_alloc_bytes{job="vault",namespace="vault",pod="vault-0"}: 200 700x6 200 700x6 200 700x6 200 700x6 200 700x6 200 700x6
      go_gc_gomemlimit_bytes{job="vault",namespace="vault",pod="vault-0"}: 750x60
  - name: a large heap has a higher GOMEMLIMIT
    alert: VaultMemoryFilling
    series:
      vaultproof_memory_used_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 750x60
      vaultproof_memory_limit_bytes{job="vault-sidecar",namespace="vault",pod="vault-0"}: 1000x60
      go_memstats_heap_alloc_bytes{job="vault",namespace="vault",pod="vault-0"}: 550x60
      go_gc_gomemlimit_bytes{job="vault",namespace="vault",pod="vault-0"}: 900x60

  - name: a pod does not become ready
    alert: VaultNotReady
    series: {'vaultproof_ready{namespace="vault",pod="vault-0"}': 1x3 0x30}
    fires: 6m
  - name: a pod becomes ready slowly
    alert: VaultNotReady
    series: {'vaultproof_ready{namespace="vault",pod="vault-0"}': 1x3 0x15 1x15}

  - name: unsealing took long
    alert: VaultSlowUnseal
    series: {'vaultproof_last_unseal_seconds{namespace="vault",pod="vault-0"}': 0.4x3 42x30}
    fires: 6m
  - name: a hold was released
    alert: VaultSlowUnseal
    series:
      vaultproof_last_unseal_seconds{namespace="vault",pod="vault-0"}: 0.4x10 42x30
      vaultproof_held{namespace="vault",pod="vault-0"}: 0x3 1x6 0x30
  - name: unsealing is quick
    alert: VaultSlowUnseal
    series: {'vaultproof_last_unseal_seconds{namespace="vault",pod="vault-0"}': 0.4x36}
