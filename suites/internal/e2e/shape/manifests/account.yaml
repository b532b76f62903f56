# A user who may do everything except use Chaos Mesh. RBAC has no deny rules, so WriteKubeconfig
# adds a rule for the other API groups of the cluster.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: api-only
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{.Namespace}}-api-only
rules:
  - {nonResourceURLs: ["*"], verbs: ["*"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{.Namespace}}-api-only
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{.Namespace}}-api-only}
subjects: [{kind: ServiceAccount, name: api-only, namespace: {{.HelperNamespace}}}]
