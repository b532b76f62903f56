# Generated from rules.yaml by go generate. Do not edit.
apiVersion: monitoring.googleapis.com/v1
kind: Rules
metadata:
  labels:
    app.kubernetes.io/managed-by: vaultproof
    app.kubernetes.io/name: vault
  name: vaultproof
  namespace: vault
spec:
  groups:
  - interval: 15s
    name: vaultproof
    rules:
    - alert: VaultSealed
      annotations:
        action: Check the sidecar's log or /status for the cause. Most often the key
          store is unavailable.
        summary: Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} is sealed
          and its sidecar cannot unseal it.
      expr: vaultproof_sealed == 1 unless on (namespace, pod) vaultproof_held == 1
      for: 1m
      labels:
        severity: page
    - alert: VaultStoredKeysInvalid
      annotations:
        action: Do not restart any pod. /status on port 8210 of pod {{ $labels.pod
          }} has the cause and the fix, such as storing the keys of a manual rekey
          or enabling their versions.
        summary: The keys in the key store do not match Vault in {{ $labels.namespace
          }}. With a Shamir seal, a pod that restarts stays sealed.
      expr: vaultproof_keys_invalid == 1
      for: 6m
      labels:
        severity: page
    - alert: VaultSecondDeployment
      annotations:
        action: Remove the clone, or take over from it. The warnings in /status on
          port 8210 of any Vault pod have both commands.
        summary: Another Vault may be serving from the same data as the one in {{
          $labels.namespace }}.
      expr: max by (namespace) (vaultproof_warning{kind="second-vault"}) == 1
      for: 5m
      labels:
        severity: page
    - alert: VaultMountedFileInvalid
      annotations:
        action: Do not restart any pod. Fix the Secret or ConfigMap of the file that
          the warnings in /status on port 8210 name.
        summary: A file that the Vault pods in {{ $labels.namespace }} mount is missing
          or invalid. A pod that restarts may not start.
      expr: max by (namespace) (vaultproof_warning{kind="mounted-file"}) == 1
      for: 5m
      labels:
        severity: page
    - alert: VaultSidecarWarning
      annotations:
        action: The warnings in /status on port 8210 of the Vault pods have the cause
          and the fix.
        summary: The sidecars in {{ $labels.namespace }} report the warning {{ $labels.kind
          }}.
      expr: max by (namespace, kind) (vaultproof_warning{kind!~"second-vault|mounted-file"})
        == 1
      for: 10m
      labels:
        severity: ticket
    - alert: VaultHeld
      annotations:
        action: To unseal it, remove the vaultproof.dev/hold annotation from the pod.
        summary: An admin is keeping pod {{ $labels.namespace }}/{{ $labels.pod }}
          sealed.
      expr: vaultproof_held == 1
      for: 1m
      labels:
        severity: ticket
    - alert: VaultSilent
      annotations:
        action: Check the Vault container's restart count and its previous log.
        summary: Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} is not responding
          to its sidecar.
      expr: vaultproof_vault_up == 0
      for: 2m
      labels:
        severity: page
    - alert: VaultPodUnreachable
      annotations:
        action: Check the pod's node and events.
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} is unreachable.
      expr: up{job="vault-sidecar"} == 0
      for: 2m
      labels:
        severity: page
    - alert: VaultUnseen
      annotations:
        action: Check the scrape configuration, and that the pods exist.
        summary: Prometheus is not scraping any Vault pod, so no other Vault alert
          can fire.
      expr: absent(up{job="vault-sidecar"})
      for: 2m
      labels:
        severity: page
    - alert: VaultNoActive
      annotations:
        action: Check that at least two of the three pods are unsealed and can reach
          each other on port 8201.
        summary: Vault in {{ $labels.namespace }} has no active pod and cannot serve
          requests.
      expr: (sum by (namespace) (vaultproof_active) or sum by (namespace) (up{job="vault-sidecar"}
        * 0)) == 0
      for: 1m
      labels:
        severity: page
    - alert: VaultTwoActive
      annotations:
        action: Query sys/leader on each pod, and isolate the one with the older Raft
          term.
        summary: '{{ $value }} Vault pods in {{ $labels.namespace }} report that they
          are active.'
      expr: sum by (namespace) (vaultproof_active) > 1
      for: 1m
      labels:
        severity: page
    - alert: VaultLabelWritesRefused
      annotations:
        action: Check Role vault-service-registration (get and patch pods) and admission
          webhooks.
        summary: The API server is rejecting vault-active label updates from pod {{
          $labels.namespace }}/{{ $labels.pod }}. Services may route to a pod that
          is not active.
      expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"forbidden|invalid"}[1m]))
        > 0
      for: 1m
      labels:
        severity: page
    - alert: VaultLabelsPending
      annotations:
        action: Check /status on port 8210 for the affected labels and the error.
        summary: The labels of pod {{ $labels.namespace }}/{{ $labels.pod }} have
          been out of date for {{ humanizeDuration $value }}. Services may route to
          a pod that is not active.
      expr: vaultproof_labels_pending_seconds > 30
      for: 1m
      labels:
        severity: page
    - alert: VaultLabelAPIUnavailable
      annotations:
        action: Check the API server. If NetworkPolicy vault-api-server no longer
          covers its addresses, run vaultproof deploy before you drain a node.
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} cannot reach the API
          server, so its labels would not be updated after a failover.
      expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"unavailable|other"}[1m]))
        > 0
      for: 2m
      labels:
        severity: ticket
    - alert: VaultLabelAPICutOff
      annotations:
        action: Do not drain nodes. If NetworkPolicy vault-api-server no longer covers
          the control plane's addresses, run vaultproof deploy. Otherwise, check the
          API server.
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} has been unable to
          reach the API server for ten minutes. The next failover may cause an outage.
      expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"unavailable|other"}[1m]))
        > 0
      for: 10m
      labels:
        severity: page
    - alert: VaultLabelFlapping
      annotations:
        action: Check whether another controller sets these labels, or whether Vault's
          leader keeps changing.
        summary: The vault-active labels in {{ $labels.namespace }} were corrected
          {{ printf "%.0f" $value }} times in ten minutes.
      expr: sum by (namespace) (increase(vaultproof_label_repairs_total[10m])) > 10
      labels:
        severity: ticket
    - alert: VaultDegraded
      annotations:
        action: Check /status on port 8210 for what prevents the move, and the pod's
          disk and network.
        summary: The active Vault in pod {{ $labels.namespace }}/{{ $labels.pod }}
          commits late or is unreachable, and its sidecar cannot move leadership.
      expr: vaultproof_degraded == 1
      for: 1m
      labels:
        severity: page
    - alert: VaultLeaderMoved
      annotations:
        action: Check /status on port 8210 for the cause, and repair the pod's disk
          or network.
        summary: The sidecar moved leadership away from the degraded pod {{ $labels.namespace
          }}/{{ $labels.pod }}.
      expr: increase(vaultproof_leader_moves_total[10m]) > 0
      labels:
        severity: ticket
    - alert: VaultAuditDeviceFailing
      annotations:
        action: Check Vault's log for the device name. If all devices fail, Vault
          rejects every request.
        summary: An audit device on pod {{ $labels.namespace }}/{{ $labels.pod }}
          is failing to write records.
      expr: sum by (namespace, pod) (increase(vault_audit_sink_failure[5m]) or (vault_audit_sink_failure
        unless vault_audit_sink_failure offset 5m and on (namespace, pod) vault_audit_sink_success
        offset 5m)) > 0
      labels:
        severity: page
    - alert: VaultAuditBlocked
      annotations:
        action: Make at least one audit device writable.
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} rejected requests because
          no audit device could record them.
      expr: sum by (namespace, pod) (increase(vault_audit_log_request_failure[5m])
        > 0 or increase(vault_audit_log_response_failure[5m]) > 0)
      labels:
        severity: page
    - alert: VaultRefusesRequests
      annotations:
        action: Send any authenticated request. HTTP 500 means that all audit devices
          are failing; 403 means that the scrape token is invalid.
        summary: The active Vault pod {{ $labels.namespace }}/{{ $labels.pod }} is
          responding, but rejects requests for its metrics.
      expr: up{job="vault"} == 0 and on (namespace, pod) vaultproof_active == 1
      for: 1m
      labels:
        severity: page
    - alert: VaultQuorumAtRisk
      annotations:
        action: Find the pod that is sealed, unresponsive or not a healthy voter,
          and fix it first.
        summary: Vault in {{ $labels.namespace }} will lose quorum if one more pod
          fails.
      expr: max by (namespace) (vault_autopilot_failure_tolerance) < 1 or 2 * (count
        by (namespace) (vaultproof_vault_up == 1 and on (namespace, pod) vaultproof_sealed
        == 0) - 1) <= count by (namespace) (max by (namespace, pod) (max_over_time(up{job="vault-sidecar"}[1h])))
      for: 5m
      labels:
        severity: page
    - alert: VaultBootstrapBlocked
      annotations:
        action: 'Check /status on port 8210 for the cause and the fix: run kubectl
          port-forward -n {{ $labels.namespace }} pod/{{ $labels.pod }} 8210, then
          curl -k https://127.0.0.1:8210/status'
        summary: The sidecar of pod {{ $labels.namespace }}/{{ $labels.pod }} is blocked
          and needs manual intervention.
      expr: vaultproof_state{state="blocked"} == 1
      for: 1m
      labels:
        severity: page
    - alert: VaultCustodyFailing
      annotations:
        action: Check Secret Manager, its IAM policy, and NetworkPolicy vault-custody.
        summary: Key store requests failed {{ printf "%.0f" $value }} times in two
          minutes. A Vault pod in {{ $labels.namespace }} that restarts will stay
          sealed.
      expr: sum by (namespace) (increase(vaultproof_custody_errors_total[2m])) > 3
      for: 3m
      labels:
        severity: page
    - alert: VaultCustodyDenies
      annotations:
        action: Check /status on port 8210 of the active pod for the secret's name.
          Vault's service account needs permission to read it, and to add, disable
          and destroy its versions.
        summary: The key store has been denying requests from the sidecars in {{ $labels.namespace
          }} for hours. Tokens are not being rotated, and break-glass access may fail.
      expr: sum by (namespace) (increase(vaultproof_custody_errors_total{kind="denied"}[90m]))
        > 0 and sum by (namespace) (increase(vaultproof_custody_errors_total{kind="denied"}[90m]
        offset 2h)) > 0
      labels:
        severity: ticket
    - alert: VaultTokenExpiring
      annotations:
        action: Check the active pod's sidecar log for the renewal error. Replacing
          an expired token requires the break-glass procedure.
        summary: The {{ $labels.token }} token in {{ $labels.namespace }} expires
          in {{ humanizeDuration $value }}.
      expr: vaultproof_token_ttl_seconds < 12 * 3600
      for: 5m
      labels:
        severity: page
    - alert: VaultSnapshotOverdue
      annotations:
        action: Check /status on port 8210 of pod {{ $labels.pod }} for the last error.
          Most often the bucket is unavailable or the write permission is missing.
        summary: The next Vault snapshot in {{ $labels.namespace }} is overdue by
          {{ humanizeDuration $value }}.
      expr: vaultproof_snapshot_overdue_seconds > 3600
      for: 5m
      labels:
        severity: ticket
    - alert: VaultSnapshotDoesNotRestore
      annotations:
        action: Check /status on port 8210 of pod {{ $labels.pod }} for the cause
          and the last good snapshot. Most often unseal keys are missing or disabled
          in the key store.
        summary: The newest Vault snapshot in {{ $labels.namespace }} cannot be restored.
          Its data would be lost in a disaster.
      expr: vaultproof_snapshot_drill_failed == 1
      for: 5m
      labels:
        severity: page
    - alert: VaultSnapshotDrillOverdue
      annotations:
        action: Check whether CronJob vault-restore-drill is suspended, and read the
          logs of its Jobs.
        summary: The snapshot restore drill in {{ $labels.namespace }} is overdue
          by {{ humanizeDuration $value }}, so recent snapshots are untested.
      expr: vaultproof_snapshot_drill_overdue_seconds > 12 * 3600
      for: 5m
      labels:
        severity: ticket
    - alert: VaultSnapshotFromTheFuture
      annotations:
        action: Check the clocks of Vault's nodes. If they are correct, these snapshots
          are deleted automatically as new ones are taken.
        summary: '{{ $value }} Vault snapshots in {{ $labels.namespace }} have timestamps
          in the future.'
      expr: vaultproof_snapshots_future > 0
      for: 15m
      labels:
        severity: ticket
    - alert: VaultCertificateExpiring
      annotations:
        action: Read the logs of CronJob vault-certificate-renewal, or of cert-manager.
          If Secret vault-server-tls is already renewed, Vault has not reloaded it.
        summary: The TLS certificate that pod {{ $labels.namespace }}/{{ $labels.pod
          }} serves expires in {{ humanizeDuration $value }}.
      expr: vaultproof_certificate_ttl_seconds < 7 * 86400
      for: 5m
      labels:
        severity: page
    - alert: VaultCAExpiring
      annotations:
        action: Run vaultproof deploy, or with Argo CD or Flux create ConfigMap vault-ca
          again. Then give it to the clients that have a copy.
        summary: The CA of the Vault in {{ $labels.namespace }} expires in {{ humanizeDuration
          $value }}.
      expr: min by (namespace) (vaultproof_ca_ttl_seconds) < 90 * 86400
      for: 5m
      labels:
        severity: ticket
    - alert: VaultDiskFilling
      annotations:
        action: Expand the PVC, or find out what is filling it.
        summary: The data volume of pod {{ $labels.namespace }}/{{ $labels.pod }}
          has only {{ humanizePercentage $value }} free space.
      expr: vaultproof_storage_free_bytes / vaultproof_storage_size_bytes < 0.2 and
        vaultproof_storage_free_bytes < 2 * 1024 ^ 3
      for: 5m
      labels:
        severity: page
    - alert: VaultMemoryFilling
      annotations:
        action: Raise the memory limit, or find the client that accumulates leases.
          After an OOM kill, the next pod needs as much.
        summary: Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} uses {{ humanizePercentage
          $value }} of its memory limit or GOMEMLIMIT.
      expr: max by (namespace, pod) (vaultproof_memory_used_bytes / vaultproof_memory_limit_bytes
        > 0.85 or min_over_time(go_memstats_heap_alloc_bytes{job="vault"}[5m]) / go_gc_gomemlimit_bytes
        > 0.7)
      for: 5m
      labels:
        severity: page
    - alert: VaultNotReady
      annotations:
        action: Check /status on port 8210 for the cause.
        summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} has not been ready
          for five minutes.
      expr: vaultproof_ready == 0
      for: 5m
      labels:
        severity: ticket
    - alert: VaultSlowUnseal
      annotations:
        action: Check the key store's latency.
        summary: The last unseal of pod {{ $labels.namespace }}/{{ $labels.pod }}
          took {{ humanizeDuration $value }}; one second is normal.
      expr: vaultproof_last_unseal_seconds > 10 unless vaultproof_last_unseal_seconds
        == vaultproof_last_unseal_seconds offset 1h unless on (namespace, pod) max_over_time(vaultproof_held[1h])
        == 1
      for: 5m
      labels:
        severity: ticket
