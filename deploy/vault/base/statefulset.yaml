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
        # new addresses in /etc/hosts. It can write only a copy of the kubelet's file.
        - name: copy-hosts
          image: vaultproof/bootstrap:v0.12.0
          imagePullPolicy: IfNotPresent
          args: ["copy-hosts", "/run/hosts/hosts"]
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
      containers:
        - name: vault
          image: hashicorp/vault:2.2.2
          imagePullPolicy: IfNotPresent
          # Bypass the image's entrypoint, which would change file ownership as root. The sidecar
          # can request that storage be wiped if Vault was initialized but its keys were lost before
          # the first unseal. That requires two marker files: "fresh" means that the storage was
          # never unsealed and is removed before the first unseal, and "rebuild" is the request. The
          # request is removed last, so that the wipe is repeated after a crash. With auto-unseal,
          # "fresh" means that no client can have logged in.
          command:
            - /bin/sh
            - -c
            - |
              cd /vault/data || exit 1
              if [ -e bootstrap/rebuild ]; then
                # With auto-unseal, another client could have called sys/init first and written data.
                if [ -n "$VAULTPROOF_AUTO_UNSEAL" ] && grep -qs '"purpose":"init"' bootstrap/fresh; then
                  aside=abandoned-$(stat -c %Y bootstrap/rebuild)
                  echo "moving storage whose keys were lost to $aside, as the bootstrap sidecar asked"
                  mkdir -p "$aside" || exit 1
                  for file in vault.db raft; do [ ! -e $file ] || mv $file "$aside" || exit 1; done
                  sync || exit 1
                elif [ -e bootstrap/fresh ]; then
                  echo "emptying storage that was never opened, as the bootstrap sidecar asked"
                  rm -rf vault.db raft && sync || exit 1
                fi
                rm -f bootstrap/rebuild && sync || exit 1
              fi
              # Vault unpacks uploaded snapshots here, and an interrupted upload leaves a file.
              # Errors are ignored, because Vault must start even on a full disk.
              rm -rf tmp; mkdir tmp
              # `bootstrap recover-quorum` renews this request while it can prove that the other
              # volumes are gone. peers.json makes this pod the only voter, which cannot be undone,
              # so the data is copied first. After a failure, Vault starts with its data unchanged.
              request=/run/handover/recover
              requested() { [ -e $request ] && [ ! -s $request ] && [ -n "$(find $request -mmin -1)" ]; }
              if requested; then
                copy=before-recovery-$(date +%s)
                echo "copying the data to $copy, to recover the quorum"
                if mkdir tmp/copy && cp -R vault.db raft tmp/copy && sync && mv tmp/copy "$copy" &&
                  printf '[{"id":"%s","address":"%s"}]' "$VAULT_RAFT_NODE_ID" "${VAULT_CLUSTER_ADDR#https://}" > tmp/peers.json &&
                  sync && requested && rm $request && mv tmp/peers.json raft; then
                  sync; echo "this pod becomes the only voter when Vault is unsealed"
                else
                  rm -rf tmp/copy tmp/peers.json
                  echo "the copy failed or the request has ended, so the quorum is not recovered" | tee $request
                fi
              fi
              # Vault registers before it listens, so wait for the sidecar's listener. Vault exits
              # without the sidecar's certificate, so wait for that until the pod stops. The trap is
              # required because a shell that is PID 1 ignores SIGTERM.
              if [ "$KUBERNETES_SERVICE_HOST" = 127.0.0.1 ]; then
                trap 'exit 143' TERM
                until [ -s /var/run/secrets/kubernetes.io/serviceaccount/ca.crt ]; do sleep 0.1; done
                n=0
                until [ $n -ge 50 ] || nc -w 1 127.0.0.1 "$KUBERNETES_SERVICE_PORT" </dev/null >/dev/null 2>&1; do
                  n=$((n+1)); sleep 0.1
                done
                trap - TERM
              fi
              # A core dump would hold the keys.
              ulimit -c 0 || exit 1
              # A new leader's heap grows tenfold while it loads its mounts and leases. With fewer
              # garbage collections, loading takes a quarter less time.
              export GOGC="${GOGC:-400}"
              # Garbage may fill this much. The memory alert fires when the live heap reaches 70% of it.
              if [ -n "$MEMORY_LIMIT" ] && [ -z "$GOMEMLIMIT" ]; then
                export GOMEMLIMIT=$((MEMORY_LIMIT / 100 * 75))
              fi
              # This shell becomes Vault, and a background loop supervises it. Only SIGHUP makes
              # Vault reload its certificate and reopen its audit file, and only a process in this
              # container can send it. Vault ignores an early SIGHUP, which is harmless.
              # - The certificate is read before Vault starts, so no change is missed. The kubelet
              #   replaces the certificate and the key atomically.
              # - Vault reads the CA for retry_join only when it starts, so an empty Vault is restarted
              #   when the CA changes. It could otherwise never join.
              # - The audit file is rotated at 64 MiB, and four old files are kept. Vault writes to
              #   the renamed file until the signal, so no record is lost.
              # - A leader that was once partitioned can hang while Raft shuts down
              #   (hashicorp/raft#612). After sys/seal, the sidecar detects that and writes "hung".
              #   It does the same after any deadlock of three minutes.
              #   After SIGTERM, Vault gets ten seconds once it has closed port 8200 (2008 in
              #   hexadecimal). SIGQUIT logs Vault's goroutines.
              # - The sidecar touches the hosts file every second. If it is killed or frozen, its
              #   entries are removed, because they would override DNS with outdated addresses.
              # - After a step-down ("former"), Vault closes each connection after a response, so
              #   that clients move to the active pod. That lasts 100 s, longer than Go clients keep
              #   an idle connection.
              # - A pod whose sidecar is down is not in the Service, for as long as the restart
              #   backoff lasts. An active Vault is therefore stopped after about 5 s without its
              #   sidecar. It transfers leadership, and is then killed because it would block its
              #   clients while it waits for the registrar. It cannot be unsealed again without the
              #   sidecar, so all pods must be unsealed.
              # - The sidecar exports Vault's memory usage, but cannot see its process.
              # Kubernetes would replace two consecutive dollar signs with one.
              vault=${$}
              # Under a file size limit, such as that of the fault disk-full, SIGXFSZ would end the loop.
              trap '' HUP XFSZ
              served=$(cat /vault/tls/tls.crt) || exit 1
              trusted=$(cat /vault/tls/ca.crt)
              audit=/vault/audit/audit.log
              rm -f /run/handover/hung /run/handover/active /run/handover/former
              # A Vault with auto-unseal would ignore a hold, and exits if it cannot reach its key. It
              # therefore starts only after the sidecar has checked both, and removed this file.
              if [ -n "$VAULTPROOF_AUTO_UNSEAL" ]; then
                trap 'exit 143' TERM
                echo "Vault waits for its sidecar before it starts"
                echo > /run/handover/waiting || exit 1
                while [ -e /run/handover/waiting ]; do sleep 0.05; done
                trap - TERM
              fi
              closed=
              touched=
              draining=0
              alone=0
              all_unsealed() {
                for peer in ${VAULT_PODS:-$(awk -F'"' '/^ *leader_api_addr/ {print $2}' /tmp/vault.hcl)}; do
                  VAULT_CLIENT_TIMEOUT=2 VAULT_MAX_RETRIES=0 /bin/vault status -address="$peer" >/dev/null 2>&1 || return 1
                done
              }
              while sleep 2 && kill -0 $vault; do
                if [ -e /run/handover/hung ]; then
                  echo "Vault hangs as it seals itself, and is ended"; kill -QUIT $vault; break
                fi
                grep -qs ':2008 00000000:0000 0A' /proc/net/tcp
                case $? in
                  0) closed=0 ;;
                  1) [ -z "$closed" ] || closed=$((closed+1)) ;;
                esac
                if [ "$closed" = 6 ]; then
                  echo "Vault hangs as it stops, and is ended"; kill -QUIT $vault; break
                fi
                if [ -e /run/handover/former ] && rm /run/handover/former; then
                  [ $draining != 0 ] || { sed -i '/# draining$/s/#"/"/' /tmp/vault.hcl && kill -HUP $vault; }
                  draining=50
                fi
                if [ $draining = 1 ] || { [ $draining != 0 ] && [ -e /run/handover/active ]; }; then
                  sed -i '/# draining$/s/"/#"/' /tmp/vault.hcl && kill -HUP $vault
                  draining=0
                fi
                [ $draining = 0 ] || draining=$((draining-1))
                listening=0
                if [ -e /run/handover/active ]; then
                  grep -qs ":$(printf %04X "$KUBERNETES_SERVICE_PORT") 00000000:0000 0A" /proc/net/tcp; listening=$?
                fi
                if [ $listening = 1 ]; then alone=$((alone+1)); else alone=0; fi
                if [ $alone -ge 3 ] && all_unsealed && rm /run/handover/active; then
                  echo "the sidecar is not running, so Vault stops and another pod takes over"
                  kill -TERM $vault; sleep 1; kill -QUIT $vault; break
                fi
                if [ -n "$MEMORY_LIMIT" ] && kib=$(awk '/^RssAnon:/ {print $2}' /proc/$vault/status); then
                  echo "$((${kib:-0} * 1024)) $MEMORY_LIMIT" > /run/handover/memory
                fi
                before=$touched; touched=$(stat -c %Y /etc/hosts)
                if [ "$touched" = "$before" ] && grep -qs '^# Vault peers' /etc/hosts && hosts=$(cat /etc/hosts); then
                  printf %s "${hosts%%# Vault peers*}" > /etc/hosts && echo "the sidecar is not running, so Vault resolves its peers through DNS"
                fi
                if now=$(cat /vault/tls/tls.crt) && [ "$now" != "$served" ]; then
                  kill -HUP $vault && served=$now && echo "the certificate is a new one, Vault reads it again"
                fi
                if now=$(cat /vault/tls/ca.crt) && [ "$now" != "$trusted" ]; then
                  case $(VAULT_CLIENT_TIMEOUT=2 VAULT_MAX_RETRIES=0 /bin/vault status -format=json 2>/dev/null) in
                    *'"initialized": true'*) trusted=$now ;;
                    *'"initialized": false'*)
                      kill -TERM $vault && trusted=$now && echo "the CA has changed, so this empty Vault restarts" ;;
                  esac
                fi
                if [ -f $audit ] && [ "$(stat -c %s $audit)" -ge 67108864 ]; then
                  for n in 3 2 1; do [ ! -f $audit.$n ] || mv $audit.$n $audit.$((n+1)); done
                  mv $audit $audit.1 && kill -HUP $vault && echo "the audit file is full, Vault begins a new one"
                fi
              done &
              # The sidecar requests a reload after an unseal, which lets Raft elect a leader at once.
              # With auto-unseal, it also stops a sealed Vault, which unseals itself only when it starts.
              # It ends a degraded Vault in the same way.
              if [ -p /run/handover/reload ]; then
                while read -r signal && kill -"${signal:-HUP}" $vault; do :; done <> /run/handover/reload &
              fi
              # The sidecar times these writes, which are subject to the same I/O limits as Vault's.
              # Direct I/O does not wait for the file system's journal, which other processes share.
              # An upload of a snapshot can saturate a healthy disk, so nothing is tested meanwhile.
              # The result is an empty file, which a file size limit does not prevent.
              if [ -p /run/handover/disk ]; then
                rm -f /run/handover/disk-pending
                write() { dd if=/dev/zero of=tmp/disk-test bs=4096 count="$blocks" "$@" 2>/dev/null; }
                while read -r blocks; do
                  set -- tmp/snapshot*
                  if [ ! -e "$1" ] || [ -z "$(find "$@" -mmin -10)" ]; then
                    { write conv=notrunc oflag=direct || write conv=notrunc,fsync; } && true > /run/handover/disk-written
                  fi
                  rm -f /run/handover/disk-pending
                done <> /run/handover/disk &
              fi
              # The loop and the preStop hook change this copy.
              cp /vault/config/vault.hcl /tmp/vault.hcl || exit 1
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
          # Vault receives SIGTERM only after the sidecar's concurrent hook has made another pod
          # active. While this Vault can still vote, an election takes well under a second; after
          # SIGTERM it closes its Raft listener, and an election can take three.
          # If the sidecar is not stopping (the kubelet restarts only this container because Vault
          # hangs), no handover starts within 2 s and Vault is stopped immediately. The file
          # "stopping" signals to the sidecar that Vault is stopping. The sidecar writes "stuck" if
          # Vault stepped down and no pod took over: Vault would lead Raft for ten more seconds
          # without serving, so it is killed. Longer Raft timeouts keep it from winning an election
          # meanwhile. Vault starts to close its connections before it steps down: an HTTP/1.1 client
          # opens one for each waiting request, and would keep them in its pool until Vault stops.
          # The hook never fails, so Vault always stops.
          lifecycle:
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - |
                    cd /run/handover || exit 0
                    if [ -e active ]; then
                      sed -i '/^ *performance_multiplier/s/"1"/"3"/; /# draining$/s/#"/"/' /tmp/vault.hcl && kill -HUP 1
                      sleep 0.3
                    fi
                    echo > stopping
                    n=0
                    until [ -e begun ]; do
                      if [ $n -ge 20 ]; then rm -f stopping; exit 0; fi
                      n=$((n+1)); sleep 0.1
                    done
                    n=0
                    until [ -e done ] || [ $n -ge 965 ]; do
                      n=$((n+1)); sleep 0.1
                    done
                    if [ -e stuck ]; then kill -QUIT 1; fi
          # Ready means unsealed, whether active or standby; the label selects the active pod. A
          # standby without heartbeats (474) stays ready so that it can serve immediately if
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
          # only if the kubelet restarts, so Vault does not depend on its sidecar.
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
            - name: audit
              mountPath: /vault/audit
            - name: config
              mountPath: /vault/config
              readOnly: true
            - name: tls
              mountPath: /vault/tls
              readOnly: true
            - name: vault-tmp
              mountPath: /tmp
            - name: handover
              mountPath: /run/handover
            - name: hosts
              mountPath: /etc/hosts
              subPath: hosts
            - name: registrar-access
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
        - name: bootstrap
          image: vaultproof/bootstrap:v0.12.0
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
            - name: CUSTODY_CA
              value: /etc/custody/ca.crt
            - name: CUSTODY_TOKEN_FILE
              value: /var/run/secrets/custody/token
            # Two audit devices: a file, and the container's log. Vault serves while it can
            # write to one of them, and refuses every request when it can to none.
            - name: AUDIT_FILES
              value: /vault/audit/audit.log,stdout
            - name: HANDOVER_DONE
              value: /run/handover/done
            # The sidecar's two marker files, which must be on the same volume as Vault's data.
            - name: STORAGE_DIR
              value: /vault/data/bootstrap
            # The sidecar receives Vault's service registration here and forwards the labels to the
            # API server.
            - name: REGISTRAR_LISTEN
              value: 127.0.0.1:8211
            # The certificate with which Vault verifies that listener, and a copy that includes the
            # key.
            - name: REGISTRAR_ACCESS
              value: /run/registrar
            - name: REGISTRAR_PAIR
              value: /tmp/registrar.pem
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
          # Transfers leadership if this pod is active, then releases Vault's hook. If that fails,
          # the kubelet's event shows the cause and Vault stops anyway.
          lifecycle:
            preStop:
              exec:
                command: ["/usr/local/bin/bootstrap", "handover"]
          # Ready means that this pod's Vault has a certificate from the right CA (which the kubelet
          # does not verify), is unsealed, and has caught up with the leader. Raft can take ten
          # seconds to contact a returning pod, and evicting the next pod before then would block
          # writes.
          # Each probe queries Vault directly, so key store or provisioning errors do not remove the
          # pod from the Services. A crash-looping sidecar does, like any stopped container, and
          # Vault's script then gives up leadership. Ten consecutive failures allow ample time for the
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
            - name: custody
              mountPath: /etc/custody
              readOnly: true
            - name: custody-token
              mountPath: /var/run/secrets/custody
              readOnly: true
            - name: bootstrap-tmp
              mountPath: /tmp
            - name: handover
              mountPath: /run/handover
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
        - name: custody
          configMap:
            name: vault-custody
            items:
              - key: ca.crt
                path: ca.crt
            # Absent where the endpoint's certificate is publicly trusted.
            optional: true
        # File audit logs are deleted with the pod, so ship them elsewhere. The limit covers five 64
        # MiB files plus 2 s of writes. Well beyond that, the kubelet evicts the pod to protect the
        # node.
        - name: audit
          emptyDir:
            sizeLimit: 1Gi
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
        # The two containers synchronize through empty files here.
        - name: handover
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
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
