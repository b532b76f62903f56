apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-base-for-failover-193d6f7e
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-base}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-base-for-failover-193d6f7e
  namespace: "vault"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-base}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-load-for-failover-193d6f7e
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-load}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-load-for-failover-193d6f7e
  namespace: "vault"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-load}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-load-for-failover-193d6f7e
  namespace: vaultproof-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-load}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-failover-for-failover-193d6f7e
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-failover}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-failover-for-failover-193d6f7e
  namespace: vaultproof-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-failover}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-failover-for-failover-193d6f7e
  namespace: "vault"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-failover}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "alice@example.com"}]

