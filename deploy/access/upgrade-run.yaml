# For `vaultproof upgrade run`, with base.yaml, upgrade-check.yaml and load.yaml.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-upgrade-run
rules:
  # Determine whether a GitOps tool would revert the new image.
  - {apiGroups: [argoproj.io], resources: [applications], verbs: [list]}
  - {apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [get]}
  - {apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [get]}
  # Find Vault's clients, which must work again after the upgrade.
  - {apiGroups: [admissionregistration.k8s.io], resources: [mutatingwebhookconfigurations], verbs: [list]}
  - {apiGroups: [""], resources: [services], verbs: [get]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
  - {apiGroups: [external-secrets.io], resources: [clustersecretstores, externalsecrets, secretstores], verbs: [list]}
  - {apiGroups: [secrets.hashicorp.com], resources: [vaultauthglobals, vaultauths, vaultconnections, vaultdynamicsecrets, vaultpkisecrets, vaultstaticsecrets], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-upgrade-run
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-upgrade-run}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-upgrade-run
  namespace: vault
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [patch]}
  - {apiGroups: [apps], resources: [controllerrevisions], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-upgrade-run
  namespace: vault
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-upgrade-run}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
