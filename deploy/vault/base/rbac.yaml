apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vault-service-registration
rules:
  # The sidecar publishes Vault's service registration as pod labels (get, patch), corrects stale
  # labels on other Vault pods, reads their addresses and the hold annotation, and deletes its own
  # pod when a Vault that was never unsealed must be reinitialized. resourceNames limits this to the
  # Vault pods.
  - apiGroups: [""]
    resources: ["pods"]
    resourceNames: ["vault-0", "vault-1", "vault-2"]
    verbs: ["get", "patch", "delete"]
  # A lost quorum is recovered only if the other pods are empty or their volumes were deleted.
  - apiGroups: [""]
    resources: ["persistentvolumeclaims"]
    resourceNames: ["data-vault-0", "data-vault-1", "data-vault-2"]
    verbs: ["get"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vault-service-registration
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vault-service-registration
subjects:
  - kind: ServiceAccount
    name: vault
    namespace: vault
