---
# Only for a nightly audit of the hardened stack. Vault's container has no service account token there, so Kubernetes
# auth reviews a client's token with that same token.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-auth-delegator
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
