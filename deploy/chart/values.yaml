# Hardened values for HashiCorp's Vault chart, for the release "vault" in the namespace "vault". Create objects.yaml
# first. A comment that starts with check IDs marks the setting that those checks require.
global:
  tlsDisable: false
injector:
  enabled: false
server:
  image:
    tag: 2.2.2
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
  # ISO-01: a node pool for Vault only.
  nodeSelector: {dedicated: vault}
  tolerations:
    - {key: dedicated, operator: Equal, value: vault, effect: NoSchedule}
  # ISO-03: one pod in each zone. The chart's default affinity puts one pod on each node.
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: DoNotSchedule
      labelSelector:
        matchLabels: {app.kubernetes.io/name: vault, app.kubernetes.io/instance: vault, component: server}
  statefulSet:
    # ISO-04: the restricted Pod Security Standard.
    securityContext:
      pod: {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      container: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  serviceAccount:
    # ISO-07: the chart's Role can change every pod. objects.yaml has one for the Vault pods only.
    serviceDiscovery: {enabled: false}
  service:
    # ACT-03: route no client to a sealed pod.
    publishNotReadyAddresses: false
  # OPS-02: a volume for the audit log.
  auditStorage: {enabled: true}
  extraEnvironmentVars:
    VAULT_CACERT: /vault/tls/ca.crt
  volumes:
    - {name: tls, secret: {secretName: vault-tls, defaultMode: 0440}}
  volumeMounts:
    - &tls {name: tls, mountPath: /vault/tls, readOnly: true}
  # OPS-24: Vault loads a renewed certificate only on SIGHUP.
  postStart:
    - /bin/sh
    - -c
    - |
      loaded=$(cat /vault/tls/tls.crt)
      while sleep 30; do
        mounted=$(cat /vault/tls/tls.crt)
        if [ "$mounted" != "$loaded" ] && kill -HUP $(grep -lx vault /proc/[0-9]*/comm | cut -d/ -f3); then loaded=$mounted; fi
      done </dev/null >/dev/null 2>&1 &
  # RES-01: stop Vault immediately, so that another pod takes over.
  preStopSleepSeconds: 0
  terminationGracePeriodSeconds: 30
  readinessProbe:
    path: /v1/sys/health?standbyok=true
    initialDelaySeconds: 1
    periodSeconds: 1
  # TLS-08: the chart's probes cannot verify Vault's certificate, so this container does.
  extraContainers:
    - name: verify-tls
      image: hashicorp/vault:2.2.2
      command: [/bin/sh, -c, "trap 'exit 0' TERM; while true; do sleep 3600 & wait; done"]
      env:
        - {name: VAULT_ADDR, value: "https://127.0.0.1:8200"}
        - {name: VAULT_CACERT, value: /vault/tls/ca.crt}
      readinessProbe:
        exec: {command: [vault, status]}
        periodSeconds: 5
        timeoutSeconds: 5
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {memory: 512Mi}
      securityContext: *restricted
      volumeMounts: [*tls]
  ha:
    enabled: true
    replicas: 3
    # OPS-11, TLS-07: advertise a name that is in the certificate.
    apiAddr: https://$(VAULT_K8S_POD_NAME).vault-internal:8200
    # ISO-09: the chart cannot set unhealthyPodEvictionPolicy. objects.yaml has the PodDisruptionBudget.
    disruptionBudget: {enabled: false}
    raft:
      enabled: true
      setNodeId: true
      config: |
        # ISO-08: for nodes without swap. The image's entrypoint disables core dumps.
        disable_mlock = true
        enable_response_header_hostname = true

        listener "tcp" {
          address         = "[::]:8200"
          cluster_address = "[::]:8201"
          # TLS-05: no plaintext listener.
          tls_cert_file = "/vault/tls/tls.crt"
          tls_key_file  = "/vault/tls/tls.key"
          # TLS-12: browsers never fall back to HTTP.
          custom_response_headers {
            "default" = { "Strict-Transport-Security" = ["max-age=31536000"] }
          }
        }

        storage "raft" {
          path = "/vault/data"
          # RES-02, RES-05: detect a failed leader five times sooner than by default.
          performance_multiplier = "1"
          {{- range until (int .Values.server.ha.replicas) }}
          retry_join {
            leader_api_addr     = "https://vault-{{ . }}.vault-internal:8200"
            leader_ca_cert_file = "/vault/tls/ca.crt"
          }
          {{- end }}
        }

        # OPS-19, RES-08: auto-unseal. Replace this stanza with the one for your key service.
        seal "awskms" {
          kms_key_id = "alias/vault-unseal"
        }

        # ACT-01: Vault labels the active pod.
        service_registration "kubernetes" {}
