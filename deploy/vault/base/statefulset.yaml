apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vault
  labels:
    app.kubernetes.io/name: vault
    app.kubernetes.io/instance: vault
  annotations:
    # `vaultproof deploy` keeps the smaller sizes of an existing StatefulSet that lacks this.
    vaultproof.dev/sizes: production
spec:
  serviceName: vault-internal
  replicas: 3
  # A pod is not ready until its peers are unsealed, so ordered startup would deadlock after an
  # outage of all three.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # Raft data outlives the pods, and the StatefulSet too.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: vault
      app.kubernetes.io/instance: vault
      component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: vault
        app.kubernetes.io/instance: vault
        component: server
    spec:
      serviceAccountName: vault
      # No token but the two projected below.
      automountServiceAccountToken: false
      # Do not inject other Services into Vault's environment.
      enableServiceLinks: false
      # The containers must not see each other's memory.
      shareProcessNamespace: false
      priorityClassName: vaultproof-vault
      # Time for the preStop hooks (at most 100 s), then for Vault to close its storage and the
      # sidecar to save keys that are not in the key store yet (20 s). A standby stops in about a
      # second; an active pod keeps running as a standby for 13 s.
      terminationGracePeriodSeconds: 120
      # Vault runs on dedicated nodes.
      nodeSelector:
        dedicated: vault
      tolerations:
        - key: dedicated
          operator: Equal
          value: vault
          effect: NoSchedule
      affinity:
        podAntiAffinity:
          # Losing a node loses one voter. Required: a fourth pod stays Pending.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: vault
                  app.kubernetes.io/instance: vault
                  component: server
      topologySpreadConstraints:
        # Losing a zone loses one voter.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # Zones without a node that this pod may use do not count.
          nodeAffinityPolicy: Honor
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: vault
              app.kubernetes.io/instance: vault
              component: server
      securityContext:
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 1000
        # The volumes belong to the group, so that the user can write them.
        fsGroup: 1000
        # Do not walk a large raft volume at every start.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # DNS caches keep the old address of a restarted peer for up to 30 s, so the sidecar lists
        # new addresses in /etc/hosts. It can write only a copy of the kubelet's file. This container
        # also copies the supervisor, because a second one would delay each start.
        - name: copy-hosts
          image: vaultproof/bootstrap:v0.13.0
          imagePullPolicy: IfNotPresent
          args: ["copy-files", "/run/hosts/hosts", "/run/supervisor/supervisor"]
          resources:
            requests:
              cpu: 100m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: ["ALL"]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: hosts
              mountPath: /run/hosts
            - name: supervisor
              mountPath: /run/supervisor
      containers:
        - name: vault
          image: hashicorp/vault:2.2.2
          imagePullPolicy: IfNotPresent
          # Bypass the image's entrypoint, which would change file ownership as root. This shell
          # becomes Vault, so that Vault receives SIGTERM.
          # - A core dump would hold the keys.
          # - A shell that is PID 1 ignores SIGTERM without a trap.
          # - The supervisor changes the copy of the configuration, and reloads it with SIGHUP, which
          #   must not end Vault while it starts. SIGXFSZ would end the loop under a file size limit.
          # - A new leader's heap grows tenfold while it loads its mounts and leases. With fewer garbage
          #   collections, loading takes a quarter less time. The memory alert fires when the live heap
          #   reaches 70% of GOMEMLIMIT.
          command:
            - /bin/sh
            - -c
            - |
              ulimit -c 0 || exit 1
              cd /vault/data || exit 1
              trap 'exit 143' TERM
              /run/supervisor/supervisor prepare & wait $! || exit 1
              trap - TERM; trap '' HUP XFSZ
              cp /vault/config/vault.hcl /tmp/vault.hcl || exit 1
              until /run/supervisor/supervisor run; do sleep 1; done &
              export GOGC="${GOGC:-400}"
              [ -z "$MEMORY_LIMIT" ] || export GOMEMLIMIT="${GOMEMLIMIT:-$((MEMORY_LIMIT / 100 * 75))}"
              exec /bin/vault server -config=/tmp/vault.hcl -config=/vault/config/extra.hcl
          ports:
            - name: https
              containerPort: 8200
            - name: cluster
              containerPort: 8201
          env:
            # Service registration labels this pod, in this namespace.
            - name: VAULT_K8S_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: VAULT_K8S_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Service registration goes through the sidecar, because Vault does not become active
            # while it waits for an unavailable API server.
            - name: KUBERNETES_SERVICE_HOST
              value: 127.0.0.1
            - name: KUBERNETES_SERVICE_PORT
              value: "8211"
            # The Raft node ID is the pod name, which is stable across restarts.
            - name: VAULT_RAFT_NODE_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Names, not addresses: a new pod has a new address.
            - name: VAULT_API_ADDR
              value: https://$(VAULT_K8S_POD_NAME).vault-internal.$(VAULT_K8S_NAMESPACE).svc.cluster.local:8200
            - name: VAULT_CLUSTER_ADDR
              value: https://$(VAULT_K8S_POD_NAME).vault-internal.$(VAULT_K8S_NAMESPACE).svc.cluster.local:8201
            # For an operator's "vault status" in the container.
            - name: VAULT_ADDR
              value: https://127.0.0.1:8200
            - name: VAULT_CACERT
              value: /vault/tls/ca.crt
            # The root filesystem is read-only, a token helper could not write there anyway.
            - name: HOME
              value: /tmp
            # Vault unpacks uploaded snapshots here. They are as large as its data, which is too
            # much for the in-memory /tmp. Their contents are encrypted, like the rest of the
            # volume.
            - name: TMPDIR
              value: /vault/data/tmp
            # Vault 2.2 writes its goroutines to a file when it stops. In TMPDIR, a stalled disk
            # would delay that.
            - name: VAULT_STACKTRACE_FILE_PATH
              value: /tmp
            - name: MEMORY_LIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
                  divisor: "1"
          # The request determines Vault's CPU share on a busy node. An active Vault that is starved
          # for half a second loses its Raft lease and its leadership, for example when another pod
          # starts. There is no CPU limit, because throttling has the same effect. A standby
          # needs little memory until it becomes active, so the request equals the limit. These
          # sizes fit a node with 2 CPUs and 8 GB.
          resources:
            requests:
              cpu: "1"
              memory: 4Gi
            limits:
              memory: 4Gi
          # Vault receives SIGTERM only after the sidecar has made another pod
          # active. While this Vault can still vote, an election takes well under a second; after
          # SIGTERM it closes its Raft listener, and an election can take three.
          lifecycle:
            preStop:
              exec:
                command: ["/run/supervisor/supervisor", "stop"]
          # Ready means unsealed, whether active or standby; the label selects the active pod. A
          # standby without heartbeats (474) passes, so that it can serve immediately if
          # elected, and receives no traffic without the label. The kubelet does not verify the
          # certificate. Vault delays its response while it changes role, and must stay in the
          # Service meanwhile, so the timeout covers a handover. The sidecar's probe detects a Vault
          # that hangs at any other time. The period is one second, so that an unsealed Vault is
          # ready before it has won an election.
          readinessProbe:
            httpGet:
              scheme: HTTPS
              port: https
              path: /v1/sys/health?standbyok=true&perfstandbyok=true&haunhealthycode=200
            periodSeconds: 1
            timeoutSeconds: 60
            failureThreshold: 3
          # Vault does not respond while it restores a snapshot, which can take an hour, and a
          # restart loses the restore. This probe therefore holds off the liveness probe, with no
          # failure limit, until the sidecar reports that Vault has data, or that it has been
          # unresponsive for three minutes with no restore in progress. After that it runs again
          # only if the kubelet restarts, so Vault does not depend on its sidecar. After a quick
          # restart, it also keeps the pod unready until the sidecar's own probe has noticed.
          startupProbe:
            httpGet:
              scheme: HTTPS
              port: 8210
              path: /status?started
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 100000000
          # Vault serves this path in every state, even while it loads its mounts and identities.
          # sys/health would block, and the probe would kill each new leader of a large Vault in
          # turn. Three minutes without a response means a frozen process. The sidecar detects
          # deadlocks, because it knows whether Vault is loading.
          livenessProbe:
            httpGet:
              scheme: HTTPS
              port: https
              path: /v1/sys/init
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 18
          securityContext: *restricted
          volumeMounts:
            - name: data
              mountPath: /vault/data
            # The records outlive the pod. The supervisor limits their share of the volume.
            - name: data
              mountPath: /vault/audit
              subPath: audit
            - name: config
              mountPath: /vault/config
              readOnly: true
            - name: tls
              mountPath: /vault/tls
              readOnly: true
            - name: vault-tmp
              mountPath: /tmp
            - name: control
              mountPath: /run/control
            - name: supervisor
              mountPath: /run/supervisor
              readOnly: true
            - name: hosts
              mountPath: /etc/hosts
              subPath: hosts
            - name: registrar-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
        - name: bootstrap
          image: vaultproof/bootstrap:v0.13.0
          imagePullPolicy: IfNotPresent
          ports:
            - name: status
              containerPort: 8210
          # Configure the sidecar with variables instead of flags, because the preStop hook and
          # kubectl exec inherit the container's environment but not its arguments.
          env:
            # An empty Vault is never initialized while one of these peers has data.
            - name: PEERS
              value: https://vault-0.vault-internal:8200,https://vault-1.vault-internal:8200,https://vault-2.vault-internal:8200
            - name: HOSTS_FILE
              value: /etc/hosts
            - name: LISTEN
              value: ":8210"
            - name: TLS_CERT
              value: /vault/tls/tls.crt
            - name: TLS_KEY
              value: /vault/tls/tls.key
            - name: VAULT_ADDR
              value: https://127.0.0.1:8200
            - name: VAULT_CA
              value: /vault/tls/ca.crt
            # The sidecar and its commands read the last valid version of each mounted file from here.
            - name: LAST_GOOD_DIR
              value: /tmp/last-good
            - name: CUSTODY_CA
              value: /etc/custody/ca.crt
            - name: CUSTODY_TOKEN_FILE
              value: /var/run/secrets/custody/token
            # Two audit devices: a file, and the container's log. Vault serves while it can
            # write to one of them, and refuses every request when it can to none.
            - name: AUDIT_FILES
              value: /vault/audit/audit.log,stdout
            # The sidecar's two marker files, which must be on the same volume as Vault's data.
            - name: STORAGE_DIR
              value: /vault/data/bootstrap
            # The sidecar receives Vault's service registration here and forwards the labels to the
            # API server.
            - name: REGISTRAR_LISTEN
              value: 127.0.0.1:8211
            # The certificate with which Vault verifies that listener, and a copy that includes the
            # key, with which the supervisor stands in for a sidecar that is down.
            - name: REGISTRAR_ACCESS
              value: /run/registrar
            - name: REGISTRAR_PAIR
              value: /run/registrar/registrar.pem
            # Used to read this pod's hold annotation, label the Vault pods, and restart this pod.
            - name: KUBE_TOKEN_FILE
              value: /var/run/secrets/kubernetes.io/serviceaccount/token
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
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
            - name: CUSTODY_REGION
              valueFrom:
                configMapKeyRef:
                  name: vault-custody
                  key: region
            # Empty if snapshots are disabled.
            - name: SNAPSHOT_URL
              valueFrom:
                configMapKeyRef:
                  name: vault-custody
                  key: snapshots
            # CronJob vault-restore-drill tests a restore after this many snapshots. The sidecar
            # reports an overdue drill.
            - name: SNAPSHOT_DRILL
              value: "24"
          resources:
            requests:
              cpu: 100m
              memory: 32Mi
            limits:
              memory: 128Mi
          # Keeps the sidecar running while it transfers leadership, which Vault's hook triggers. If
          # that fails, the kubelet's event shows the cause and Vault stops anyway.
          lifecycle:
            preStop:
              exec:
                command: ["/usr/local/bin/bootstrap", "handover"]
          # Ready means that this pod's Vault has a certificate from the right CA (which the kubelet
          # does not verify) and is unsealed. A standby must also vote, have caught up with the leader,
          # and not be degraded, because evicting another pod would otherwise block writes.
          # Each probe queries Vault directly, so key store or provisioning errors do not remove the
          # pod from the Services. A crash-looping sidecar does, like any stopped container, and
          # an active Vault then steps down. Ten consecutive failures allow ample time for the
          # sidecar to re-exec (0.1 s) or for a busy node; the probe above detects a sealed Vault
          # sooner. The period is one second so that it does not delay startup.
          readinessProbe:
            httpGet:
              scheme: HTTPS
              port: status
              path: /readyz
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 10
          livenessProbe:
            httpGet:
              scheme: HTTPS
              port: status
              path: /healthz
            initialDelaySeconds: 10
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          securityContext: *restricted
          volumeMounts:
            - name: tls
              mountPath: /vault/tls
              readOnly: true
            - name: published-ca
              mountPath: /etc/published-ca
              readOnly: true
            - name: custody
              mountPath: /etc/custody
              readOnly: true
            - name: custody-token
              mountPath: /var/run/secrets/custody
              readOnly: true
            - name: bootstrap-tmp
              mountPath: /tmp
            - name: control
              mountPath: /run/control
            - name: hosts
              mountPath: /etc/hosts
              subPath: hosts
            - name: registrar-access
              mountPath: /run/registrar
            # Mount only this directory, because the sidecar must not access Vault's data. The
            # kubelet creates it with the volume's mode and fsGroup.
            - name: data
              mountPath: /vault/data/bootstrap
              subPath: bootstrap
            - name: kube-api-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: vault-config
        - name: tls
          secret:
            secretName: vault-server-tls
            # Readable only by the pod's group.
            defaultMode: 0o440
        # The clients' copy of the CA, whose expiry the sidecar reports.
        - name: published-ca
          configMap:
            name: vault-ca
            optional: true
        - name: custody
          configMap:
            name: vault-custody
            items:
              - key: ca.crt
                path: ca.crt
            # Absent where the endpoint's certificate is publicly trusted.
            optional: true
        # In memory, so that nothing is written to disk.
        - name: vault-tmp
          emptyDir:
            medium: Memory
            sizeLimit: 64Mi
        - name: bootstrap-tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
        - name: hosts
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        # The sidecar and the supervisor communicate here.
        - name: control
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        # In memory, so that a stalled disk does not affect the program. The sidecar cannot replace it.
        - name: supervisor
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
        # Vault's service registration reads a CA and a token from a fixed path. The sidecar writes
        # its own certificate and a dummy token here at startup, so Vault has no Kubernetes
        # credentials. The certificate is generated locally because a running Vault would not trust
        # a rotated root CA.
        - name: registrar-access
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        # Only for the sidecar. The kubelet renews the token.
        - name: kube-api-access
          projected:
            defaultMode: 0o440
            sources:
              - serviceAccountToken:
                  path: token
                  expirationSeconds: 3600
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - key: ca.crt
                      path: ca.crt
              - downwardAPI:
                  items:
                    - path: namespace
                      fieldRef:
                        fieldPath: metadata.namespace
        # Valid only for the key store: the API server does not accept this audience.
        - name: custody-token
          projected:
            defaultMode: 0o440
            sources:
              - serviceAccountToken:
                  path: token
                  # `vaultproof deploy` sets this to the audience in vault-custody.
                  audience: custody
                  expirationSeconds: 3600
  volumeClaimTemplates:
    # The API server adds the type, and GitOps tools would report its absence as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/managed-by: vaultproof
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            # Raft keeps its log next to the data, and a restore needs two more copies. On cloud
            # disks, throughput also grows with the size.
            storage: 20Gi
