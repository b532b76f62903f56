apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-base-for-gate-193d6f7e
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-base}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-base-for-gate-193d6f7e
  namespace: "vault"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-base}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-upgrade-check-for-gate-193d6f7e
  namespace: "vault"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-upgrade-check}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-upgrade-rehearse-for-gate-193d6f7e
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-upgrade-rehearse}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
