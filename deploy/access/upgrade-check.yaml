# For the check of `vaultproof gate`, with base.yaml. `--test-pod=false` does not need this file.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-upgrade-check
  namespace: vault
rules:
  # Run the test pod. Its ConfigMap and NetworkPolicies are deleted with its Job.
  - {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-upgrade-check
  namespace: vault
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-upgrade-check}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
