apiVersion: v1
kind: ConfigMap
metadata: {name: shop}
data:
  ca.crt: {{printf "%q" .Vault.CA}}
  agent.hcl: |
    vault {
      address         = "{{.Address}}"
      tls_server_name = "{{.Vault.ServerName}}"
      ca_cert         = "/etc/shop/ca.crt"
      retry { num_retries = -1 } # the application retries
    }
    auto_auth {
      method "kubernetes" {
        mount_path = "auth/{{.Tenant.AuthMount}}"
        config     = { role = "{{.Tenant.Role}}" }
      }
    }
    api_proxy { use_auto_auth_token = true }
    listener "tcp" {
      address     = "127.0.0.1:8100"
      tls_disable = true
    }
    # An open connection would stay with a pod that is no longer active.
    disable_keep_alives = ["auto-auth", "proxying"]
---
apiVersion: v1
kind: Pod
metadata:
  name: shop
  labels:
    {{- range $name, $value := .Vault.PodLabels}}
    {{$name}}: {{$value}}
    {{- end}}
spec:
  serviceAccountName: {{.Tenant.ServiceAccount}}
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: vault-agent
      image: {{.Vault.Image}}
      command: [/bin/vault, agent, -config=/etc/shop/agent.hcl]
      env: [{name: HOME, value: /tmp}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts: [{name: config, mountPath: /etc/shop}]
  volumes: [{name: config, configMap: {name: shop}}]
