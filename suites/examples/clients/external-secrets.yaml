apiVersion: v1
kind: ServiceAccount
metadata: {name: operator}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: operator}
rules:
  - {apiGroups: [external-secrets.io], resources: ["*"], verbs: ["*"]}
  - {apiGroups: [""], resources: [secrets, configmaps, events, serviceaccounts, serviceaccounts/token], verbs: ["*"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: operator}
subjects: [{kind: ServiceAccount, name: operator, namespace: "{{.Tenant.Namespace}}"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: operator
  labels: {vaultproof.dev/client: vault}
spec:
  serviceAccountName: operator
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: operator
      image: {{.Operator}}
      imagePullPolicy: Never
      env: [{name: NAMESPACE, value: "{{.Tenant.Namespace}}"}]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: external-secrets.io/v1
kind: SecretStore
metadata: {name: vault}
spec:
  {{- if .Tuned}}
  retrySettings: {maxRetries: 60, retryInterval: 1s}
  {{- end}}
  provider:
    vault:
      server: {{.Vault.ServiceAddress}}
      caProvider: {type: ConfigMap, name: vaulttest, key: VAULT_CACERT_BYTES}
      path: {{.Tenant.KV}}
      version: v2
      auth:
        kubernetes:
          mountPath: {{.Tenant.AuthMount}}
          role: {{.Tenant.Role}}
          serviceAccountRef: {name: "{{.Tenant.ServiceAccount}}"}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: payments}
spec:
  refreshInterval: 2s
  secretStoreRef: {name: vault}
  data: [{secretKey: key, remoteRef: {key: payments, property: key}}]
