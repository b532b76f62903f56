# Only for the hardened stack with a key store other than Google Secret Manager, such as on kind. A run reads that
# store as the service account vaultproof-runner, and so also gets all of that account's Kubernetes permissions.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-key-store
  namespace: vaultproof-system
rules:
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [get, create]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-key-store
  namespace: vaultproof-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-key-store}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
