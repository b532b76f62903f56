# Restores the newest snapshot into a temporary Vault and stores the result with the snapshots,
# where the active pod's sidecar reads it. The copy contains all of Vault's data and leases, so it
# runs without a network; otherwise it would revoke live database credentials.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vault-restore-drill
  labels:
    app.kubernetes.io/name: vault
    app.kubernetes.io/instance: vault
spec:
  # `vaultproof deploy` resumes the CronJob if snapshots are enabled.
  suspend: true
  # How often to check whether a drill is due: after SNAPSHOT_DRILL snapshots, or after a failure.
  schedule: "17 */6 * * *"
  startingDeadlineSeconds: 3600
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 7200
      template:
        metadata:
          labels:
            app.kubernetes.io/name: vault
            app.kubernetes.io/instance: vault
            # A separate component, so that the servers' Services, PDB and policies do not select
            # it.
            component: restore-drill
        spec:
          restartPolicy: Never
          # Provides the identity for the key store and the bucket. No API server token is mounted,
          # and no network policy allows that traffic.
          serviceAccountName: vault
          automountServiceAccountToken: false
          enableServiceLinks: false
          # Run on Vault's nodes, because the pod handles the same data. Avoid the active pod's node
          # if possible, and do not use Vault's priority class.
          nodeSelector:
            dedicated: vault
          tolerations:
            - key: dedicated
              operator: Equal
              value: vault
              effect: NoSchedule
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm:
                    topologyKey: kubernetes.io/hostname
                    labelSelector:
                      matchLabels:
                        app.kubernetes.io/name: vault
                        vault-active: "true"
          securityContext:
            runAsNonRoot: true
            runAsUser: 100
            runAsGroup: 1000
            fsGroup: 1000
            seccompProfile:
              type: RuntimeDefault
          initContainers:
            # Copies in the drill binary, which Vault's image does not contain.
            - name: program
              image: vaultproof/bootstrap:v0.13.0
              imagePullPolicy: IfNotPresent
              command: ["/usr/local/bin/bootstrap", "restore-drill", "-copy-to=/drill/bootstrap"]
              resources: &small
                requests:
                  cpu: 100m
                  memory: 128Mi
                limits:
                  memory: 1Gi
              securityContext: &restricted
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                runAsNonRoot: true
                capabilities:
                  drop: ["ALL"]
                seccompProfile:
                  type: RuntimeDefault
              volumeMounts:
                - name: drill
                  mountPath: /drill
          containers:
            - name: drill
              # Must match the Vault version that took the snapshots.
              image: hashicorp/vault:2.2.2
              imagePullPolicy: IfNotPresent
              command: ["/drill/bootstrap", "restore-drill"]
              env:
                - name: SNAPSHOT_DRILL
                  value: "24"
                - name: CUSTODY_CA
                  value: /etc/custody/ca.crt
                - name: CUSTODY_TOKEN_FILE
                  value: /var/run/secrets/custody/token
                - name: CUSTODY_ENDPOINT
                  valueFrom:
                    configMapKeyRef:
                      name: vault-custody
                      key: endpoint
                - name: CUSTODY_PROJECT
                  valueFrom:
                    configMapKeyRef:
                      name: vault-custody
                      key: project
                - name: CUSTODY_AUDIENCE
                  valueFrom:
                    configMapKeyRef:
                      name: vault-custody
                      key: audience
                - name: CUSTODY_PREFIX
                  valueFrom:
                    configMapKeyRef:
                      name: vault-custody
                      key: prefix
                - name: SNAPSHOT_URL
                  valueFrom:
                    configMapKeyRef:
                      name: vault-custody
                      key: snapshots
                # Go's limit for the restored Vault is 95% of the container's: 1 MB for each MiB.
                - name: MEMORY_LIMIT_MIB
                  valueFrom:
                    resourceFieldRef:
                      resource: limits.memory
                      divisor: 1Mi
                - name: GOMEMLIMIT
                  value: $(MEMORY_LIMIT_MIB)000000
              # `vaultproof deploy` raises the limit to Vault's. The request stays small, so that the
              # pod fits next to a standby, and is evicted first if that one needs its memory.
              resources: *small
              securityContext: *restricted
              volumeMounts:
                - name: drill
                  mountPath: /drill
                # The restored Vault opens the original's audit devices, and needs at least one to
                # work.
                - name: audit
                  mountPath: /vault/audit
                - name: custody
                  mountPath: /etc/custody
                  readOnly: true
                - name: custody-token
                  mountPath: /var/run/secrets/custody
                  readOnly: true
          volumes:
            # Space for the snapshot and twice its unpacked size. The data is encrypted, so it can
            # be on the node's disk, and is deleted with the pod. If it exceeds the limit, the pod
            # is evicted and the drill counts as missed. `vaultproof deploy` raises the limit to the
            # size of Vault's volume.
            - name: drill
              emptyDir:
                sizeLimit: 10Gi
            - name: audit
              emptyDir:
                medium: Memory
                sizeLimit: 64Mi
            - name: custody
              configMap:
                name: vault-custody
                items:
                  - key: ca.crt
                    path: ca.crt
                # Absent where the endpoint's certificate is publicly trusted.
                optional: true
            - name: custody-token
              projected:
                defaultMode: 0o440
                sources:
                  - serviceAccountToken:
                      path: token
                      # `vaultproof deploy` sets this to the audience in vault-custody.
                      audience: custody
                      expirationSeconds: 3600
