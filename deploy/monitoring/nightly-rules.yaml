# Alert rules for nightly runs, on the metrics of --pushgateway or --metrics-file. nightly-cases.yaml tests each rule.
# The labels cluster and namespace name the Vault, and profile names the job. A scrape without honor_labels, as by
# Google's PodMonitoring, renames the first two to exported_cluster and exported_namespace.
#
# 30 hours are a day plus the six hours that a run can take. Change them for another schedule.
groups:
  - name: vaultproof-nightly
    interval: 1m
    rules:
      # An inconclusive run and an infrastructure failure prove nothing, so they count as failed.
      - alert: VaultproofRunFailed
        expr: vaultproof_verdict{verdict!~"certified|chosen-passed"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "The last {{ $labels.profile }} run on Vault {{ or $labels.exported_namespace $labels.namespace }} in {{ or $labels.exported_cluster $labels.cluster }} is {{ $labels.verdict }}."
          action: "Read the run's report. For the CronJob, `vaultproof retrieve --context CONTEXT -n {{ or $labels.exported_namespace $labels.namespace }} DIR` copies it."

      # The range keeps the last result of a Pushgateway that has restarted without persistence.
      - alert: VaultproofRunMissing
        expr: time() - max by (cluster, namespace, exported_cluster, exported_namespace, profile) (max_over_time(vaultproof_run_end_timestamp_seconds[3d])) > 30 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "No {{ $labels.profile }} run on Vault {{ or $labels.exported_namespace $labels.namespace }} in {{ or $labels.exported_cluster $labels.cluster }} has reported for 30 hours."
          action: "Check that the schedule is not suspended, and read the log of the last job."

      # The rule above requires an earlier result, and the one below is silent while any job reports. This one also finds
      # a CronJob whose pod has never started. It requires kube-state-metrics.
      - alert: VaultproofCronJobNotSucceeding
        expr: |
          time() - max by (cluster, cronjob) (
            kube_cronjob_status_last_successful_time{cronjob=~"vaultproof-(nightly|audit|drill).*"}
            or kube_cronjob_created{cronjob=~"vaultproof-(nightly|audit|drill).*"}
          ) > 30 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "CronJob {{ $labels.cronjob }} has not succeeded for 30 hours."
          action: "Check that the schedule is not suspended, and read the events and the log of its last pod in namespace vaultproof-system."

      - alert: VaultproofNoResults
        expr: absent(vaultproof_run_end_timestamp_seconds)
        for: 30h
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus has had no result of any vaultproof run for 30 hours."
          action: "Check that the run exports its metrics, and that Prometheus scrapes them."
