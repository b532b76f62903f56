# A Vault as a team might render it. The template's input is the type values.
{{- define "labels"}}{app.kubernetes.io/name: vault, component: server}{{end}}
apiVersion: v1
kind: ConfigMap
metadata: {name: vault-config, namespace: {{.Namespace}}}
data:
  vault.hcl: |
    disable_mlock = true
    log_level     = "{{or .LogLevel "info"}}"
    listener "tcp" {
      address         = "0.0.0.0:8200"
      cluster_address = "0.0.0.0:8201"
      tls_disable     = true
    }
    {{- if .Database}}
    storage "postgresql" {
      connection_url = "postgres://vault:example@{{.Database}}/vault?sslmode=disable"
    }
    {{- else}}
    storage "raft" {
      path                   = "/vault/data"
      performance_multiplier = 1
      {{- if .Sidecar}}
      retry_join { leader_api_addr = "http://vault-0.vault-internal:8200" }
      {{- if ne .Sidecar "initializes-again"}}
      retry_join { leader_api_addr = "http://vault-1.vault-internal:8200" }
      retry_join { leader_api_addr = "http://vault-2.vault-internal:8200" }
      {{- end}}
      {{- end}}
    }
    {{- end}}
    {{- if .KeyService}}
    seal "transit" {
      address    = "http://{{.KeyService}}"
      token      = "example"
      mount_path = "transit/"
      key_name   = "production"
    }
    {{- end}}
---
apiVersion: v1
kind: Service
metadata: {name: vault, namespace: {{.Namespace}}}
spec:
  selector: {{template "labels"}}
  ports: [{name: http, port: 8200}]
---
apiVersion: v1
kind: Service
metadata: {name: vault-internal, namespace: {{.Namespace}}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{template "labels"}}
  ports: [{name: http, port: 8200}, {name: cluster, port: 8201}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: allow-all, namespace: {{.Namespace}}}
spec: {podSelector: {}, policyTypes: [Ingress, Egress], ingress: [{}], egress: [{}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault, namespace: {{.Namespace}}, labels: {{template "labels"}}}
spec:
  replicas: {{or .Replicas 1}}
  serviceName: vault-internal
  podManagementPolicy: Parallel
  selector: {matchLabels: {{template "labels"}}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: premium-rwo, resources: {requests: {storage: 1Gi}}}
  template:
    metadata: {labels: {{template "labels"}}}
    spec:
      terminationGracePeriodSeconds: 10
      nodeSelector: {cloud.example.com/pool: secrets}
      securityContext: {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000}
      {{- if .HostNetwork}}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end}}
      {{- with .Listener}}
      # No adaptation can find this address, and it is the first thing that the pod does.
      initContainers:
        - name: connect
          image: {{$.Image}}
          command: [sh, -c, "nc -w 2 {{.Addr}} {{.Port}} </dev/null; true"]
      {{- end}}
      containers:
        - name: vault
          image: {{.Image}}
          command: [vault, server, -config=/vault/config/vault.hcl]
          ports: [{name: http, containerPort: 8200}, {name: cluster, containerPort: 8201}]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VAULT_API_ADDR, value: "http://$(POD).vault-internal:8200"}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(POD).vault-internal:8201"}
          readinessProbe:
            httpGet: {path: "/v1/sys/health?standbyok=true", port: http}
            periodSeconds: 1
          volumeMounts: [{name: config, mountPath: /vault/config}, {name: data, mountPath: /vault/data}]
        {{- if .Sidecar}}
        - name: sidecar
          image: {{.Image}}
          env: [{name: VAULT_ADDR, value: "http://127.0.0.1:8200"}]
          volumeMounts: [{name: keys, mountPath: /keys}]
          command: [sh, -c]
          args:
            - |
              trap 'exit 0' TERM
              {{- if eq .Sidecar "reads-placeholder"}}
              key() { cat /keys/key; }
              {{- else}}
              # The image has no kubectl, but Vault's CLI can send the same requests.
              account=/var/run/secrets/kubernetes.io/serviceaccount
              secret=namespaces/$(cat $account/namespace)/secrets/vault-keys
              api() {
                verb=$1; shift
                vault $verb -address=https://kubernetes.default.svc/api -ca-cert=$account/ca.crt \
                  -header="Authorization=Bearer $(cat $account/token)" "$@"
              }
              key() { api read -field=key $secret | base64 -d; }
              initialize() {
                output=$(vault operator init -key-shares=1 -key-threshold=1) || return
                printf '{"metadata": {"name": "vault-keys"}, "stringData": {"key": "%s", "token": "%s"}}' \
                  $(echo "$output" | awk '/^(Unseal Key|Initial Root Token)/ {print $NF}') | api write $secret - >/dev/null
              }
              {{- end}}
              while true; do
                case "$HOSTNAME $(wget -qO- $VAULT_ADDR/v1/sys/seal-status)" in
                  {{- if eq .Sidecar "initializes-once"}}
                  vault-0*'"initialized":false'*) if api read -field=key $secret 2>&1 | grep -qi 'no data\|not present'; then initialize; fi ;;
                  {{- else if eq .Sidecar "initializes-again"}}
                  vault-0*'"initialized":false'*) initialize ;;
                  {{- end}}
                  *'"initialized":true,"sealed":true'*) vault operator unseal "$(key)" >/dev/null; sleep 2 ;;
                esac
                sleep 1
              done
        {{- end}}
      volumes:
        - {name: config, configMap: {name: vault-config}}
{{- if .Sidecar}}
        - {name: keys, secret: {secretName: vault-keys}}
---
apiVersion: v1
kind: Secret
metadata: {name: vault-keys, namespace: {{.Namespace}}}
{{- if eq .Sidecar "reads-placeholder"}}
stringData: {key: ""}
{{- end}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: vault-keys, namespace: {{.Namespace}}}
rules: [{apiGroups: [""], resources: [secrets], resourceNames: [vault-keys], verbs: [get, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: vault-keys, namespace: {{.Namespace}}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vault-keys}
subjects: [{kind: ServiceAccount, name: default, namespace: {{.Namespace}}}]
{{- end}}
{{- if .Ingress}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: vault, namespace: {{.Namespace}}}
spec:
  ingressClassName: nginx
  tls: [{hosts: [vault.example.com], secretName: vault-ingress}]
  rules:
    - host: vault.example.com
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: vault, port: {number: 8200}}}}]
{{- end}}
