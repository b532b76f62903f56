# Runs Vault Agent next to an application of the tenant "shop", in the hardened stack's cluster. See README.md.
apiVersion: v1
kind: Namespace
metadata:
  name: tenant-shop
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: app, namespace: tenant-shop}
---
# Vault has no token of its own, so each login token authorizes its own review.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tenant-shop-vault-login}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: app, namespace: tenant-shop}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: agent, namespace: tenant-shop}
data:
  agent.hcl: |
    vault {
      address = "https://vault-active.vault.svc:8200"
      ca_cert = "/etc/vault-ca/ca.crt"
    }
    auto_auth {
      method "kubernetes" {
        mount_path  = "auth/tenant-shop"
        max_backoff = "2s"
        config      = { role = "tenant-shop-app" }
      }
    }
    # An open connection would stay with a pod that is no longer active.
    disable_keep_alives = ["auto-auth", "proxying", "templating"]

    # Only the tenant can write its secrets, and does so through this proxy.
    api_proxy { use_auto_auth_token = true }
    listener "tcp" {
      address     = "127.0.0.1:8100"
      tls_disable = true
    }

    template {
      destination          = "/run/vault/password"
      perms                = "0640"
      error_on_missing_key = true
      contents             = "{{ with secret \"tenant-shop-kv/data/shop\" }}{{ .Data.data.password }}{{ end }}"
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: tenant-shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata:
      # Without the second label, the stack's NetworkPolicy drops the agent's requests.
      labels: {app: shop, vaultproof.dev/client: vault}
    spec:
      serviceAccountName: app
      securityContext: {runAsNonRoot: true, runAsUser: 100, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: agent
          image: hashicorp/vault:2.2.2
          restartPolicy: Always
          command: [vault, agent, -config=/etc/agent/agent.hcl]
          # The application starts once its secret is there.
          startupProbe: {exec: {command: [test, -s, /run/vault/password]}, periodSeconds: 1, failureThreshold: 600}
          securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: secrets, mountPath: /run/vault}
            - {name: config, mountPath: /etc/agent}
            - {name: ca, mountPath: /etc/vault-ca}
      containers:
        # Replace with your application. The agent rewrites the file within five minutes after the secret changes.
        - name: shop
          image: hashicorp/vault:2.2.2
          command: [sleep, infinity]
          securityContext: *restricted
          volumeMounts: [{name: secrets, mountPath: /run/vault, readOnly: true}]
      volumes:
        - {name: secrets, emptyDir: {medium: Memory}}
        - {name: config, configMap: {name: agent}}
        - {name: ca, configMap: {name: vault-ca}}
