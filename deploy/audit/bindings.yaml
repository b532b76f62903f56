---
# `vaultproof setup audit` inserts Vault's namespace, and with --user replaces this service account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: vaultproof-audit
  namespace: "NAMESPACE"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-audit-NAMESPACE
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-audit}
subjects: [{kind: ServiceAccount, name: vaultproof-audit, namespace: "NAMESPACE"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-audit-connect
  namespace: "NAMESPACE"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-audit-connect}
subjects: [{kind: ServiceAccount, name: vaultproof-audit, namespace: "NAMESPACE"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-audit-secrets
  namespace: "NAMESPACE"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-audit-secrets}
subjects: [{kind: ServiceAccount, name: vaultproof-audit, namespace: "NAMESPACE"}]
