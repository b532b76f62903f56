# A Vault without findings. The tests introduce one defect at a time.
apiVersion: v1
kind: Namespace
metadata:
  name: vault
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
# Source: example/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: vault-config}
data:
  vault.hcl: |
    disable_mlock = true
    listener "tcp" {
      address       = "[::]:8200"
      tls_cert_file = "/vault/tls/tls.crt"
      tls_key_file  = "/vault/tls/tls.key"
    }
    storage "raft" {
      path = "/vault/data"
      performance_multiplier = 1
      retry_join {
        leader_api_addr = "https://vault-internal:8200"
      }
    }
    seal "awskms" {}
    service_registration "kubernetes" {}
---
apiVersion: v1
kind: Service
metadata: {name: vault-internal}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: vault}
  ports: [{name: https, port: 8200}]
---
apiVersion: v1
kind: Service
metadata: {name: vault-active}
spec:
  publishNotReadyAddresses: false
  selector: {app: vault, vault-active: "true"}
  ports: [{name: https, port: 8200}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: vault
  annotations: {nginx.ingress.kubernetes.io/ssl-passthrough: "true"}
spec:
  rules:
    - host: vault.example.com
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: vault-active, port: {number: 8200}}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: vault}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app: vault}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: vault}
spec:
  podSelector: {matchLabels: {app: vault}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {matchLabels: {app: vault}}}]
      ports: [{port: 8200}, {port: 8201}]
    - from: [{namespaceSelector: {matchLabels: {vault-client: "true"}}}]
      ports: [{port: 8200}]
  egress:
    - to: [{podSelector: {matchLabels: {app: vault}}}]
    - ports: [{port: 53, protocol: UDP}, {port: 443}]
    - to: [{ipBlock: {cidr: 192.0.2.2/32}}]
      ports: [{port: 6443}]
    - {to: [{ipBlock: {cidr: 169.254.169.254/32}}], ports: [{port: 80}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: vault}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: vault-labels}
rules:
  - {apiGroups: [""], resources: [pods], resourceNames: [vault-0, vault-1, vault-2], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: vault-labels}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vault-labels}
subjects: [{kind: ServiceAccount, name: vault}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: vault
  namespace: vault
spec:
  replicas: 3
  serviceName: vault-internal
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: vault}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
  template:
    metadata:
      labels: {app: vault}
    spec: # of the pods
      serviceAccountName: vault
      nodeSelector: {dedicated: vault}
      tolerations: [{key: dedicated, value: vault, effect: NoSchedule}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: vault}}}
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: vault}}}
      securityContext: {runAsNonRoot: true, runAsUser: 100, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: vault
          image: hashicorp/vault:2.0.4
          command: [vault, server, -config=/vault/config]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {memory: 512Mi}}
          env:
            - {name: VAULT_K8S_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: VAULT_K8S_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: VAULT_API_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200"}
            - {name: VAULT_CLUSTER_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8201"}
            - {name: VAULT_CACERT, value: /vault/tls/ca.crt}
            - {name: VAULT_AWSKMS_SEAL_KEY_ID, value: alias/vault}
            # The tests also use other seals.
            - {name: VAULT_TRANSIT_SEAL_MOUNT_PATH, value: transit/}
            - {name: VAULT_TRANSIT_SEAL_KEY_NAME, value: unseal}
            - {name: GOOGLE_PROJECT, value: example}
            - {name: GOOGLE_REGION, value: global}
            - {name: VAULT_GCPCKMS_SEAL_KEY_RING, value: vault}
            - {name: VAULT_GCPCKMS_SEAL_CRYPTO_KEY, value: unseal}
          readinessProbe:
            exec: {command: [vault, status]}
          volumeMounts:
            - {name: config, mountPath: /vault/config}
            - {name: data, mountPath: /vault/data}
            - {name: tls, mountPath: /vault/tls}
      volumes:
        - {name: config, configMap: {name: vault-config}}
        - {name: tls, secret: {secretName: vault-tls}}
