# Uploads an hourly Raft snapshot of the chart's release "vault" with the hardened values. See README.md.
apiVersion: v1
kind: ServiceAccount
metadata: {name: vault-snapshot, namespace: vault}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: vault-snapshot, namespace: vault}
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A job that hangs would block all later ones.
      activeDeadlineSeconds: 3000
      template:
        metadata: {labels: {vaultproof.dev/client: vault}}
        spec:
          serviceAccountName: vault-snapshot
          automountServiceAccountToken: false
          restartPolicy: OnFailure
          securityContext: {runAsNonRoot: true, runAsUser: 100, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
          initContainers:
            - name: snapshot
              image: hashicorp/vault:2.2.2
              command: [/bin/sh, -ec]
              args:
                - |
                  VAULT_TOKEN=$(vault write -field=token auth/snapshot/login role=snapshot jwt=@/identity/token)
                  export VAULT_TOKEN
                  vault operator raft snapshot save /snapshot/vault.snap
              env:
                # A standby does not serve snapshots.
                - {name: VAULT_ADDR, value: "https://vault-active.vault.svc:8200"}
                - {name: VAULT_CACERT, value: /identity/ca.crt}
                - {name: VAULT_CLIENT_TIMEOUT, value: 30m}
              securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: snapshot, mountPath: /snapshot}, {name: identity, mountPath: /identity}]
          containers:
            - name: upload
              image: rclone/rclone:1.73.3
              command: [/bin/sh, -ec]
              # Replace with your bucket and prefix. The job deletes nothing, so give the bucket a lifecycle rule.
              args: ['rclone copyto /snapshot/vault.snap ":s3:backups/vault/$(date -u +%Y%m%dT%H%M%SZ).snap"']
              env:
                - {name: RCLONE_S3_ENV_AUTH, value: "true"}
                - {name: RCLONE_S3_NO_CHECK_BUCKET, value: "true"}
              # The lines of s3.env: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, RCLONE_S3_REGION and RCLONE_S3_PROVIDER=AWS.
              # For another server, set RCLONE_S3_PROVIDER=Other and RCLONE_S3_ENDPOINT.
              envFrom: [{secretRef: {name: vault-snapshot}}]
              securityContext: *restricted
              volumeMounts: [{name: snapshot, mountPath: /snapshot, readOnly: true}]
          volumes:
            - {name: snapshot, emptyDir: {}}
            - name: identity
              projected:
                sources:
                  - serviceAccountToken: {path: token, audience: vault}
                  - secret: {name: vault-tls, items: [{key: ca.crt, path: ca.crt}]}
