apiVersion: batch/v1
kind: CronJob
metadata:
  name: vaultproof-nightly
  namespace: vaultproof-system
spec:
  schedule: "30 1 * * *"
  timeZone: Etc/UTC
  # Concurrent runs would report each other's faults as Vault failures.
  concurrencyPolicy: Forbid
  # With this delay and the grace period, a run ends within six hours of its scheduled time. The gke
  # module keeps maintenance outside that window.
  startingDeadlineSeconds: 3000
  successfulJobsHistoryLimit: 7
  failedJobsHistoryLimit: 7
  jobTemplate:
    spec:
      # The exit code is the verdict, and a retry must not hide a failure.
      backoffLimit: 0
      activeDeadlineSeconds: 18000
      template:
        metadata:
          annotations:
            cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
            karpenter.sh/do-not-disrupt: "true"
        spec:
          restartPolicy: Never
          serviceAccountName: vaultproof-runner
          automountServiceAccountToken: true
          enableServiceLinks: false
          # Time to revert the active fault (90 s), then stop the load and write the report (5 min).
          terminationGracePeriodSeconds: 420
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: suites
              # Run `vaultproof images push REGISTRY`, and set REGISTRY in components/values/values.env.
              image: set-your-registry.invalid/vaultproof/suites:v0.13.0
              args:
                - -test.timeout=0
                - -namespace=vault
                - -profile=cluster
                - -prober-image=$(REGISTRY)/vaultproof/prober:v0.13.0
                - -trials=5
                - -walk=1h
                - -artifacts=/artifacts
                # Keep two weeks of runs, so that the volume does not fill up.
                - -keep=14
                - -registry=$(REGISTRY)
                - -cluster-name=$(CLUSTER_NAME)
                - -pushgateway=$(PUSHGATEWAY)
                - -webhook=$(WEBHOOK)
                # Confirms the faults in the cluster of this pod.
                - -yes
              # The optional Secret overrides the ConfigMap. Use it for a URL that contains a credential.
              envFrom:
                - configMapRef: {name: vaultproof-exports}
                - secretRef: {name: vaultproof-exports, optional: true}
              env:
                # Temporary files, because the root filesystem is read-only.
                - name: HOME
                  value: /tmp
                # The registry for images that the run starts. This container's image is set above.
                - name: REGISTRY
                  value: set-your-registry.invalid
              resources:
                requests:
                  cpu: 500m
                  memory: 512Mi
                limits:
                  memory: 4Gi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
              volumeMounts:
                - name: artifacts
                  mountPath: /artifacts
                - name: tmp
                  mountPath: /tmp
          volumes:
            - name: artifacts
              persistentVolumeClaim:
                claimName: vaultproof-artifacts
            - name: tmp
              emptyDir: {}
          # For a cluster whose other nodes have the same taint as Vault's.
          tolerations:
            - {key: dedicated, value: vault, effect: NoSchedule}
          # A fault on Vault's nodes must not affect the runner. If Vault has no dedicated nodes,
          # prefer a node without a Vault pod.
          affinity:
            nodeAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                nodeSelectorTerms:
                  - matchExpressions:
                      - key: dedicated
                        operator: NotIn
                        values: ["vault"]
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - weight: 100
                  podAffinityTerm:
                    namespaces: ["vault"]
                    labelSelector:
                      matchLabels:
                        app.kubernetes.io/name: vault
                    topologyKey: kubernetes.io/hostname
