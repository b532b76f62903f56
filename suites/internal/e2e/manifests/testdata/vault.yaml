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
      volumes: [{name: config, configMap: {name: vault-config}}]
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
