apiVersion: v1
kind: ServiceAccount
metadata:
  name: traefik
automountServiceAccountToken: false
---
# Traefik reads only its own namespace. It caches every Secret in the namespaces that it watches,
# and does not start unless it can list them. This namespace has no Secrets, and Traefik has no
# permissions in Vault's namespace, which contains the private key.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: traefik
rules:
  - apiGroups: [""]
    resources: ["configmaps", "services", "secrets"]
    verbs: ["list", "watch"]
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["list", "watch"]
  - apiGroups: ["networking.k8s.io"]
    resources: ["ingresses"]
    verbs: ["list", "watch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: traefik
subjects:
  - kind: ServiceAccount
    name: traefik
    namespace: ingress
---
# IngressClasses are cluster-scoped and contain only names.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-traefik
rules:
  - apiGroups: ["networking.k8s.io"]
    resources: ["ingressclasses"]
    verbs: ["list", "watch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: vaultproof-traefik
subjects:
  - kind: ServiceAccount
    name: traefik
    namespace: ingress
