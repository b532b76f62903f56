apiVersion: v1
kind: ConfigMap
metadata: {name: agent}
data:
  agent.hcl: |
    vault {
      address = "{{.Vault.ServiceAddress}}"
      ca_cert = "/etc/vault/VAULT_CACERT_BYTES"
      {{- if .Tuned}}
      retry { num_retries = -1 }
      {{- end}}
    }
    auto_auth {
      method "kubernetes" {
        mount_path = "auth/{{.Tenant.AuthMount}}"
        config     = { role = "{{.Tenant.Role}}" }
        {{- if .Tuned}}
        max_backoff = "2s"
        {{- end}}
      }
    }
    api_proxy { use_auto_auth_token = true }
    listener "tcp" {
      address     = "127.0.0.1:8100"
      tls_disable = true
    }
    {{- if .Tuned}}
    disable_keep_alives = ["auto-auth", "proxying"]
    {{- end}}
---
apiVersion: v1
kind: Pod
metadata:
  name: agent
  labels: {vaultproof.dev/client: vault}
spec:
  serviceAccountName: {{.Tenant.ServiceAccount}}
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: vault-agent
      image: {{.Vault.Image}}
      command: [/bin/vault, agent, -config=/etc/agent/agent.hcl]
      env: [{name: HOME, value: /tmp}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: config, mountPath: /etc/agent}, {name: vault, mountPath: /etc/vault}]
  volumes: [{name: config, configMap: {name: agent}}, {name: vault, configMap: {name: vaulttest}}]
