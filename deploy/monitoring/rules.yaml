# Alert rules for the hardened stack, with severity page (urgent) or ticket (can wait). Prometheus
# reads this file directly; prometheusrule.yaml is generated from it for the Prometheus operator.
# cases.yaml tests when each rule fires and when it does not.
#
# The rules use two scrape jobs, defined in podmonitor.yaml and scrape.yaml:
#   vault-sidecar  port 8210 of every Vault pod, /metrics
#   vault          port 8200 of the active pod, /v1/sys/metrics, with a token
# Both must have the namespace and pod labels. The rules need nothing else.
#
# The "for" durations assume a 15 s scrape interval, and tolerate normal events: a rolling update,
# or an election in which the two pods are scraped at different times. Prometheus keeps a deleted
# pod's last values for 2.1 scrape intervals (32 s), so no rule on a gauge pages in less than a
# minute. Counters of errors that must never occur page immediately.
groups:
  - name: vaultproof
    interval: 15s
    rules:
      # Vault is sealed without a hold. Unsealing normally takes a second.
      - alert: VaultSealed
        expr: vaultproof_sealed == 1 unless on (namespace, pod) vaultproof_held == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} is sealed and its sidecar cannot unseal it."
          action: "Check the sidecar's log or /status for the cause. Most often the key store is unavailable."

      # The sidecar checks hourly, and every five minutes while the keys are invalid. Keys that it may not read do not
      # count.
      - alert: VaultStoredKeysInvalid
        expr: vaultproof_keys_invalid == 1
        for: 6m
        labels: {severity: page}
        annotations:
          summary: "The keys in the key store do not match Vault in {{ $labels.namespace }}. With a Shamir seal, a pod that restarts stays sealed."
          action: "Do not restart any pod. /status on port 8210 of pod {{ $labels.pod }} has the cause and the fix, such as storing the keys of a manual rekey or enabling their versions."

      # Each can revoke the other's leases, and their data diverges. The wait covers a new CA of the cluster.
      - alert: VaultSecondDeployment
        expr: max by (namespace) (vaultproof_warning{kind="second-vault"}) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Another Vault may be serving from the same data as the one in {{ $labels.namespace }}."
          action: "Remove the clone, or take over from it. The warnings in /status on port 8210 of any Vault pod have both commands."

      # Running pods keep the last valid version. The wait covers an update of a Secret in two steps.
      - alert: VaultMountedFileInvalid
        expr: max by (namespace) (vaultproof_warning{kind="mounted-file"}) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A file that the Vault pods in {{ $labels.namespace }} mount is missing or invalid. A pod that restarts may not start."
          action: "Do not restart any pod. Fix the Secret or ConfigMap of the file that the warnings in /status on port 8210 name."

      # Such as a rotation that did not complete. The wait covers a whole rotation, and the restarts that repair one.
      - alert: VaultSidecarWarning
        expr: max by (namespace, kind) (vaultproof_warning{kind!~"second-vault|mounted-file"}) == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The sidecars in {{ $labels.namespace }} report the warning {{ $labels.kind }}."
          action: "The warnings in /status on port 8210 of the Vault pods have the cause and the fix."

      # An admin sealed the pod deliberately. This is a reminder to release it.
      - alert: VaultHeld
        expr: vaultproof_held == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "An admin is keeping pod {{ $labels.namespace }}/{{ $labels.pod }} sealed."
          action: "To unseal it, remove the vaultproof.dev/hold annotation from the pod."

      # The sidecar is up but Vault is not. That is normal for about 20 s while a pod starts or
      # stops, and Prometheus keeps the stale value for about as long again.
      - alert: VaultSilent
        expr: vaultproof_vault_up == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} is not responding to its sidecar."
          action: "Check the Vault container's restart count and its previous log."

      # The scrape fails because the node or the network is down. The delay allows for a new pod,
      # which has an address before its images are pulled.
      - alert: VaultPodUnreachable
        expr: up{job="vault-sidecar"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} is unreachable."
          action: "Check the pod's node and events."

      # Without scrape targets, no other rule can fire.
      - alert: VaultUnseen
        expr: absent(up{job="vault-sidecar"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Prometheus is not scraping any Vault pod, so no other Vault alert can fire."
          action: "Check the scrape configuration, and that the pods exist."

      # Clients get no response. The second term covers the case where all pods are unreachable.
      - alert: VaultNoActive
        expr: >-
          (sum by (namespace) (vaultproof_active)
          or sum by (namespace) (up{job="vault-sidecar"} * 0)) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Vault in {{ $labels.namespace }} has no active pod and cannot serve requests."
          action: "Check that at least two of the three pods are unsealed and can reach each other on port 8201."

      # Two active pods could return different data. Raft prevents two leaders, but a partitioned
      # pod may still report itself as active.
      - alert: VaultTwoActive
        expr: sum by (namespace) (vaultproof_active) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} Vault pods in {{ $labels.namespace }} report that they are active."
          action: "Query sys/leader on each pod, and isolate the one with the older Raft term."

      # The routing label is stale and cannot be fixed (vault#10331). Updates are retried every two
      # seconds, so a single rejection, such as from a restarting webhook, does not fire.
      - alert: VaultLabelWritesRefused
        expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"forbidden|invalid"}[1m])) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The API server is rejecting vault-active label updates from pod {{ $labels.namespace }}/{{ $labels.pod }}. Services may route to a pod that is not active."
          action: "Check Role vault-service-registration (get and patch pods) and admission webhooks."

      # The pod's labels differ from Vault's state, for any reason.
      - alert: VaultLabelsPending
        expr: vaultproof_labels_pending_seconds > 30
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The labels of pod {{ $labels.namespace }}/{{ $labels.pod }} have been out of date for {{ humanizeDuration $value }}. Services may route to a pod that is not active."
          action: "Check /status on port 8210 for the affected labels and the error."

      - alert: VaultLabelAPIUnavailable
        expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"unavailable|other"}[1m])) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} cannot reach the API server, so its labels would not be updated after a failover."
          action: "Check the API server. If NetworkPolicy vault-api-server no longer covers its addresses, run vaultproof deploy before you drain a node."

      # Upgrading a single-node control plane takes the API server down for a few minutes. A longer
      # outage means that the pod is blocked, and clients will not find it if it becomes active.
      - alert: VaultLabelAPICutOff
        expr: sum by (namespace, pod) (increase(vaultproof_label_errors_total{kind=~"unavailable|other"}[1m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} has been unable to reach the API server for ten minutes. The next failover may cause an outage."
          action: "Do not drain nodes. If NetworkPolicy vault-api-server no longer covers the control plane's addresses, run vaultproof deploy. Otherwise, check the API server."

      # A label is corrected at most once per failover, and a rolling update causes up to three
      # failovers. More corrections mean that something is reverting the label.
      - alert: VaultLabelFlapping
        expr: sum by (namespace) (increase(vaultproof_label_repairs_total[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "The vault-active labels in {{ $labels.namespace }} were corrected {{ printf \"%.0f\" $value }} times in ten minutes."
          action: "Check whether another controller sets these labels, or whether Vault's leader keeps changing."

      # The sidecar would have moved leadership within seconds, so something prevents that.
      - alert: VaultDegraded
        expr: vaultproof_degraded == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The active Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} commits late or is unreachable, and its sidecar cannot move leadership."
          action: "Check /status on port 8210 for what prevents the move, and the pod's disk and network."

      # Clients are served again, but the pod may be a poor voter until its disk or network is repaired.
      - alert: VaultLeaderMoved
        expr: increase(vaultproof_leader_moves_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The sidecar moved leadership away from the degraded pod {{ $labels.namespace }}/{{ $labels.pod }}."
          action: "Check /status on port 8210 for the cause, and repair the pod's disk or network."

      # One of several audit devices is failing: Vault still serves requests (vault#11949), but that
      # log has a gap. increase() misses a counter's first increment, so the rule also fires if the
      # counter appears on a pod that was active and scraped five minutes ago.
      - alert: VaultAuditDeviceFailing
        expr: >-
          sum by (namespace, pod) (increase(vault_audit_sink_failure[5m])
          or (vault_audit_sink_failure unless vault_audit_sink_failure offset 5m
          and on (namespace, pod) vault_audit_sink_success offset 5m)) > 0
        labels: {severity: page}
        annotations:
          summary: "An audit device on pod {{ $labels.namespace }}/{{ $labels.pod }} is failing to write records."
          action: "Check Vault's log for the device name. If all devices fail, Vault rejects every request."

      # All audit devices failed, so Vault rejected requests. The counter is visible only after
      # recovery, because Vault rejects the scrape too.
      - alert: VaultAuditBlocked
        expr: >-
          sum by (namespace, pod) (increase(vault_audit_log_request_failure[5m]) > 0
          or increase(vault_audit_log_response_failure[5m]) > 0)
        labels: {severity: page}
        annotations:
          summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} rejected requests because no audit device could record them."
          action: "Make at least one audit device writable."

      # The active pod looks healthy but rejects an authenticated request: either all audit devices
      # are failing, or the scrape token has expired.
      - alert: VaultRefusesRequests
        expr: up{job="vault"} == 0 and on (namespace, pod) vaultproof_active == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The active Vault pod {{ $labels.namespace }}/{{ $labels.pod }} is responding, but rejects requests for its metrics."
          action: "Send any authenticated request. HTTP 500 means that all audit devices are failing; 403 means that the scrape token is invalid."

      # Losing one more pod would lose quorum. The rule uses Autopilot's failure tolerance, or
      # compares unsealed pods with the pods seen in the last hour (by name, because a replaced pod
      # has a new address). The delay allows for a rolling update, which has no failure tolerance
      # for two to four minutes.
      - alert: VaultQuorumAtRisk
        expr: >-
          max by (namespace) (vault_autopilot_failure_tolerance) < 1
          or 2 * (count by (namespace) (vaultproof_vault_up == 1 and on (namespace, pod) vaultproof_sealed == 0) - 1)
          <= count by (namespace) (max by (namespace, pod) (max_over_time(up{job="vault-sidecar"}[1h])))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Vault in {{ $labels.namespace }} will lose quorum if one more pod fails."
          action: "Find the pod that is sealed, unresponsive or not a healthy voter, and fix it first."

      - alert: VaultBootstrapBlocked
        expr: vaultproof_state{state="blocked"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The sidecar of pod {{ $labels.namespace }}/{{ $labels.pod }} is blocked and needs manual intervention."
          action: "Check /status on port 8210 for the cause and the fix: run kubectl port-forward -n {{ $labels.namespace }} pod/{{ $labels.pod }} 8210, then curl -k https://127.0.0.1:8210/status"

      # Unsealing and token renewal need the key store. Both are retried every five seconds, so a
      # transient error does not page.
      - alert: VaultCustodyFailing
        expr: sum by (namespace) (increase(vaultproof_custody_errors_total[2m])) > 3
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "Key store requests failed {{ printf \"%.0f\" $value }} times in two minutes. A Vault pod in {{ $labels.namespace }} that restarts will stay sealed."
          action: "Check Secret Manager, its IAM policy, and NetworkPolicy vault-custody."

      # Catches requests that are denied for hours, such as the hourly attempt to store a new token.
      # A permission that propagates late does not fire. A new counter's first increment is missed.
      - alert: VaultCustodyDenies
        expr: >-
          sum by (namespace) (increase(vaultproof_custody_errors_total{kind="denied"}[90m])) > 0
          and sum by (namespace) (increase(vaultproof_custody_errors_total{kind="denied"}[90m] offset 2h)) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The key store has been denying requests from the sidecars in {{ $labels.namespace }} for hours. Tokens are not being rotated, and break-glass access may fail."
          action: "Check /status on port 8210 of the active pod for the secret's name. Vault's service account needs permission to read it, and to add, disable and destroy its versions."

      # Tokens are renewed after a third of their period (one day, or one month for the handover
      # token), so 12 hours remaining means that renewal is failing.
      - alert: VaultTokenExpiring
        expr: vaultproof_token_ttl_seconds < 12 * 3600
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The {{ $labels.token }} token in {{ $labels.namespace }} expires in {{ humanizeDuration $value }}."
          action: "Check the active pod's sidecar log for the renewal error. Replacing an expired token requires the break-glass procedure."

      # A failed snapshot is retried within ten minutes, so an hour means that every attempt failed
      # or none was made. This never fires if snapshots are disabled.
      - alert: VaultSnapshotOverdue
        expr: vaultproof_snapshot_overdue_seconds > 3600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The next Vault snapshot in {{ $labels.namespace }} is overdue by {{ humanizeDuration $value }}."
          action: "Check /status on port 8210 of pod {{ $labels.pod }} for the last error. Most often the bucket is unavailable or the write permission is missing."

      # Reported by the daily restore drill. The last snapshot that restored successfully is
      # retained.
      - alert: VaultSnapshotDoesNotRestore
        expr: vaultproof_snapshot_drill_failed == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The newest Vault snapshot in {{ $labels.namespace }} cannot be restored. Its data would be lost in a disaster."
          action: "Check /status on port 8210 of pod {{ $labels.pod }} for the cause and the last good snapshot. Most often unseal keys are missing or disabled in the key store."

      # The CronJob checks every six hours whether a drill is due.
      - alert: VaultSnapshotDrillOverdue
        expr: vaultproof_snapshot_drill_overdue_seconds > 12 * 3600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The snapshot restore drill in {{ $labels.namespace }} is overdue by {{ humanizeDuration $value }}, so recent snapshots are untested."
          action: "Check whether CronJob vault-restore-drill is suspended, and read the logs of its Jobs."

      # Scheduling and restoring the latest snapshot ignore such snapshots, and they are deleted
      # first. The clock that dated them may still be wrong.
      - alert: VaultSnapshotFromTheFuture
        expr: vaultproof_snapshots_future > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} Vault snapshots in {{ $labels.namespace }} have timestamps in the future."
          action: "Check the clocks of Vault's nodes. If they are correct, these snapshots are deleted automatically as new ones are taken."

      - alert: VaultCertificateExpiring
        expr: vaultproof_certificate_ttl_seconds < 7 * 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The TLS certificate that pod {{ $labels.namespace }}/{{ $labels.pod }} serves expires in {{ humanizeDuration $value }}."
          action: "Read the logs of CronJob vault-certificate-renewal, or of cert-manager. If Secret vault-server-tls is already renewed, Vault has not reloaded it."

      # cert-manager has renewed its CA by then, but only a deployment publishes it.
      - alert: VaultCAExpiring
        expr: min by (namespace) (vaultproof_ca_ttl_seconds) < 90 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The CA of the Vault in {{ $labels.namespace }} expires in {{ humanizeDuration $value }}."
          action: "Run vaultproof deploy, or with Argo CD or Flux create ConfigMap vault-ca again. Then give it to the clients that have a copy."

      # Raft stops when it cannot write. On a large disk 20% is plenty, so the free space must also
      # be below 2 GiB.
      - alert: VaultDiskFilling
        expr: vaultproof_storage_free_bytes / vaultproof_storage_size_bytes < 0.2 and vaultproof_storage_free_bytes < 2 * 1024 ^ 3
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The data volume of pod {{ $labels.namespace }}/{{ $labels.pod }} has only {{ humanizePercentage $value }} free space."
          action: "Expand the PVC, or find out what is filling it."

      # Garbage may fill Vault's memory up to GOMEMLIMIT, so only the live heap shows that Go will soon
      # collect continuously. Go collects at least every two minutes, so the heap's minimum is close
      # to the live heap. Only the active pod reports its heap; every sidecar reports the total.
      - alert: VaultMemoryFilling
        expr: >-
          max by (namespace, pod) (vaultproof_memory_used_bytes / vaultproof_memory_limit_bytes > 0.85
          or min_over_time(go_memstats_heap_alloc_bytes{job="vault"}[5m]) / go_gc_gomemlimit_bytes > 0.7)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Vault in pod {{ $labels.namespace }}/{{ $labels.pod }} uses {{ humanizePercentage $value }} of its memory limit or GOMEMLIMIT."
          action: "Raise the memory limit, or find the client that accumulates leases. After an OOM kill, the next pod needs as much."

      - alert: VaultNotReady
        expr: vaultproof_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Pod {{ $labels.namespace }}/{{ $labels.pod }} has not been ready for five minutes."
          action: "Check /status on port 8210 for the cause."

      # Every restart reduces redundancy for this long. The value persists until the next unseal, so
      # the alert is limited to an hour. Time spent on a deliberate hold does not fire.
      - alert: VaultSlowUnseal
        expr: >-
          vaultproof_last_unseal_seconds > 10
          unless vaultproof_last_unseal_seconds == vaultproof_last_unseal_seconds offset 1h
          unless on (namespace, pod) max_over_time(vaultproof_held[1h]) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The last unseal of pod {{ $labels.namespace }}/{{ $labels.pod }} took {{ humanizeDuration $value }}; one second is normal."
          action: "Check the key store's latency."
