# Optional, with failover.yaml: the faults that require Chaos Mesh, which is expected in the namespace "chaos-mesh".
# Exec in its daemons is equivalent to root on the nodes.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-chaos-mesh
rules:
  # Find the faults that killed runs left.
  - {apiGroups: [chaos-mesh.org], resources: [networkchaos, podchaos, stresschaos], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-chaos-mesh
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-chaos-mesh}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-chaos-mesh
  namespace: vault
rules:
  # After Chaos Mesh 2.8.4, its webhook requires update for a patch, such as the removal of a stuck fault's finalizers.
  - {apiGroups: [chaos-mesh.org], resources: [networkchaos, podchaos, stresschaos], verbs: [get, create, update, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-chaos-mesh
  namespace: vault
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-chaos-mesh}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-chaos-mesh
  namespace: chaos-mesh
rules:
  # Verify on the node that a fault is active, and stop Vault's process.
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-chaos-mesh
  namespace: chaos-mesh
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-chaos-mesh}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
