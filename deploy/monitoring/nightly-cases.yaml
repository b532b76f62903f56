# When each rule of nightly-rules.yaml fires, in the format of cases.yaml. The series start at the Unix time 0.
interval: 1h
cases:
  - name: the second night is not certified
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",verdict="certified"}': 1x23 0x23
      'vaultproof_verdict{namespace="vault",verdict="not-certified"}': 0x23 1x23
    fires: 24h
  - name: a run is inconclusive
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",verdict="inconclusive"}': 0 1
    fires: 1h
  - name: the cluster prevents a verdict
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",verdict="infrastructure"}': 0 1
    fires: 1h
  - name: the drill fails while the other jobs pass
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",profile="audit",verdict="certified"}': 1x47
      'vaultproof_verdict{namespace="vault",profile="failover",verdict="chosen-passed"}': 1x47
      'vaultproof_verdict{namespace="vault",profile="drill",verdict="not-certified"}': 0x23 1x23
    fires: 24h
  - name: the audit fails while the drill passes
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",profile="audit",verdict="not-certified"}': 0x23 1x23
      'vaultproof_verdict{namespace="vault",profile="drill",verdict="certified"}': 1x47
    fires: 24h
  - name: all runs pass
    alert: VaultproofRunFailed
    series:
      'vaultproof_verdict{namespace="vault",verdict="certified"}': 1x23 0x23
      'vaultproof_verdict{namespace="vault",verdict="chosen-passed"}': 0x23 1x23
      'vaultproof_verdict{namespace="vault",verdict="not-certified"}': '0x47'

  - name: the CronJob is suspended
    alert: VaultproofRunMissing
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="vault"}': '0x47'
    fires: 31h
  - name: one of two Vaults loses its metrics and does not run again
    alert: VaultproofRunMissing
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="vault"}': 0x5 stale
      'vaultproof_run_end_timestamp_seconds{namespace="other"}': 0x23 86400x23
    fires: 31h
  - name: one of two Vaults does not run again, and the scrape renames their labels
    alert: VaultproofRunMissing
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="monitoring",exported_namespace="vault"}': '0x47'
      'vaultproof_run_end_timestamp_seconds{namespace="monitoring",exported_namespace="other"}': 0x23 86400x23
    fires: 31h
  - name: the drill stops while the other jobs run
    alert: VaultproofRunMissing
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="vault",profile="drill"}': '0x47'
      'vaultproof_run_end_timestamp_seconds{namespace="vault",profile="audit"}': 0x23 86400x23
      'vaultproof_run_end_timestamp_seconds{namespace="vault",profile="failover"}': 0x23 86400x23
    fires: 31h
  - name: the second run ends five hours later than the first, and another Pushgateway pod has it
    alert: VaultproofRunMissing
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="vault",instance="a"}': 0x5 stale
      'vaultproof_run_end_timestamp_seconds{namespace="vault",instance="b"}': _x29 104400x23

  - name: the drill never starts while the audit runs
    alert: VaultproofCronJobNotSucceeding
    series:
      'kube_cronjob_created{cronjob="vaultproof-drill-vault"}': '0x47'
      'kube_cronjob_created{cronjob="vaultproof-audit-vault"}': '0x47'
      'kube_cronjob_status_last_successful_time{cronjob="vaultproof-audit-vault"}': _x24 86400x23
    fires: 31h
  - name: the failover test succeeds only once
    alert: VaultproofCronJobNotSucceeding
    series:
      'kube_cronjob_created{cronjob="vaultproof-nightly"}': '0x47'
      'kube_cronjob_status_last_successful_time{cronjob="vaultproof-nightly"}': _ 3600x46
    fires: 32h
  - name: the audit succeeds every night, and another CronJob never does
    alert: VaultproofCronJobNotSucceeding
    series:
      'kube_cronjob_created{cronjob="other"}': '0x47'
      'kube_cronjob_created{cronjob="vaultproof-audit-vault"}': '0x47'
      'kube_cronjob_status_last_successful_time{cronjob="vaultproof-audit-vault"}': _x24 86400x23

  - name: no run ever reports
    alert: VaultproofNoResults
    series:
      'up{job="pushgateway"}': 1x47
    fires: 30h
  - name: the first run reports within a day
    alert: VaultproofNoResults
    series:
      'vaultproof_run_end_timestamp_seconds{namespace="vault"}': _x24 86400x23
