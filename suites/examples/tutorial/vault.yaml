# The Vault of suites/docs/tutorial.md: three Raft pods that look healthy, with one mistake that breaks failover.
# It has no TLS or other hardening, so use it only for the tutorial.
apiVersion: v1
kind: ServiceAccount
metadata: {name: vault, namespace: tutorial}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: vault, namespace: tutorial}
rules:
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [vault-0]
    verbs: [get, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: vault, namespace: tutorial}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vault}
subjects: [{kind: ServiceAccount, name: vault, namespace: tutorial}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: vault-config, namespace: tutorial}
data:
  vault.hcl: |
    disable_mlock                   = true
    enable_response_header_hostname = true

    listener "tcp" {
      address         = "0.0.0.0:8200"
      cluster_address = "0.0.0.0:8201"
      tls_disable     = true
    }

    storage "raft" {
      path                   = "/vault/data"
      performance_multiplier = 1
      retry_join { leader_api_addr = "http://vault-0.vault-internal:8200" }
      retry_join { leader_api_addr = "http://vault-1.vault-internal:8200" }
      retry_join { leader_api_addr = "http://vault-2.vault-internal:8200" }
    }

    service_registration "kubernetes" {}
---
# For clients.
apiVersion: v1
kind: Service
metadata: {name: vault-active, namespace: tutorial}
spec:
  selector: {app.kubernetes.io/name: vault, component: server, vault-active: "true"}
  ports: [{name: http, port: 8200}]
---
# For Raft peers.
apiVersion: v1
kind: Service
metadata: {name: vault-internal, namespace: tutorial}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: vault, component: server}
  ports: [{name: http, port: 8200}, {name: internal, port: 8201}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vault
  namespace: tutorial
  labels: {app.kubernetes.io/name: vault}
spec:
  serviceName: vault-internal
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app.kubernetes.io/name: vault, component: server}
  template:
    metadata:
      labels: {app.kubernetes.io/name: vault, component: server}
    spec:
      serviceAccountName: vault
      terminationGracePeriodSeconds: 10
      securityContext: {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000}
      containers:
        - name: vault
          image: hashicorp/vault:1.21.4
          command: [/bin/vault, server, -config=/vault/config/vault.hcl]
          ports: [{name: http, containerPort: 8200}, {name: internal, containerPort: 8201}]
          env:
            - {name: VAULT_K8S_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VAULT_K8S_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: VAULT_RAFT_NODE_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: VAULT_API_ADDR, value: "http://$(POD_IP):8200"}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"}
            - {name: HOME, value: /tmp}
          readinessProbe:
            httpGet: {path: "/v1/sys/health?standbyok=true", port: 8200}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /vault/data}
            - {name: config, mountPath: /vault/config}
      volumes:
        - {name: config, configMap: {name: vault-config}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
