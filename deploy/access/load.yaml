# For the commands that replace Vault's pods under load, with base.yaml. A pod in vaultproof-system can run as any
# service account there, including those of the nightly jobs, and mount the keys of a nightly drill.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-load
rules:
  # Find what killed runs left, and which runs are still active.
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [roles], verbs: [list]}
  # Verify before each restart that the new pod could not start on a node without its data.
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get]}
  # If a NetworkPolicy would block the new pod, find out whether another kind of policy may allow that traffic.
  - {apiGroups: [cilium.io], resources: [ciliumclusterwidenetworkpolicies, ciliumnetworkpolicies], verbs: [list]}
  - {apiGroups: [crd.projectcalico.org], resources: [globalnetworkpolicies, networkpolicies], verbs: [list]}
  - {apiGroups: [policy.networking.k8s.io], resources: [adminnetworkpolicies], verbs: [list]}
  # Verify before each restart that Vault may still label its pods. An access review stores nothing.
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-load
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-load}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-load
  namespace: vault
rules:
  - {apiGroups: [""], resources: [pods], verbs: [watch, delete]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [watch]}
  # Verify before each restart that the new pod would work.
  - {apiGroups: [apps], resources: [controllerrevisions], verbs: [get]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list]}
  # Show other runs that this one is active.
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, patch, delete]}
  # Reach a Vault whose TLS is provided by a service mesh.
  - {apiGroups: [""], resources: [pods/proxy], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-load
  namespace: vault
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-load}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-load
  namespace: vaultproof-system
rules:
  # Run the prober, stream the program into its pod, and copy Vault's pull secrets for it.
  - {apiGroups: [""], resources: [pods], verbs: [get, create, delete]}
  - {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
  - {apiGroups: [""], resources: [pods/exec, pods/portforward], verbs: [get, create]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [list]}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-load
  namespace: vaultproof-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-load}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
