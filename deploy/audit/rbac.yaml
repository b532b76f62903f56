# The Kubernetes permissions for `vaultproof audit`. None of them changes an object.
# `vaultproof setup audit` prints them with their bindings.

# Bind with a ClusterRoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-audit
rules:
  - apiGroups: [""]
    resources: [configmaps, events, namespaces, nodes, persistentvolumeclaims, persistentvolumes, pods, resourcequotas, serviceaccounts, services]
    verbs: [get, list]
  - apiGroups: [apps]
    resources: [controllerrevisions, daemonsets, deployments, replicasets, statefulsets]
    verbs: [get, list]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
  # Who can read a Secret, and what Vault's service account may do. An access review stores nothing.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings, clusterroles, rolebindings, roles]
    verbs: [get, list]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # Backups.
  - apiGroups: [velero.io]
    resources: [backups, datauploads, podvolumebackups, schedules]
    verbs: [list]
  # Vault's clients, and the issuer of their service account tokens.
  - nonResourceURLs: [/.well-known/openid-configuration, /openid/v1/jwks]
    verbs: [get]
  - apiGroups: [external-secrets.io]
    resources: [clustersecretstores, externalsecrets, secretstores]
    verbs: [list]
  - apiGroups: [secrets.hashicorp.com]
    resources: [vaultauthglobals, vaultauths, vaultconnections, vaultdynamicsecrets, vaultpkisecrets, vaultstaticsecrets]
    verbs: [list]
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
    verbs: [get, list]
  # Whether Vault's own certificate or credentials come from Vault.
  - apiGroups: [cert-manager.io]
    resources: [certificates, clusterissuers, issuers]
    verbs: [list]
  - apiGroups: [secrets-store.csi.x-k8s.io]
    resources: [secretproviderclasses]
    verbs: [list]
  # How clients reach Vault.
  - apiGroups: [networking.k8s.io]
    resources: [ingressclasses, ingresses, networkpolicies]
    verbs: [get, list]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses, gateways, httproutes, tlsroutes]
    verbs: [get, list]
  - apiGroups: [route.openshift.io]
    resources: [routes]
    verbs: [list]
  - apiGroups: [traefik.io, traefik.containo.us]
    resources: [ingressroutes, ingressroutetcps, traefikservices]
    verbs: [list]
  - apiGroups: [networking.istio.io]
    resources: [virtualservices]
    verbs: [list]
  - apiGroups: [projectcontour.io]
    resources: [httpproxies]
    verbs: [list]
  - apiGroups: [k8s.nginx.org]
    resources: [transportservers, virtualserverroutes, virtualservers]
    verbs: [list]
---
# Bind with a RoleBinding in Vault's namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-audit-connect
rules:
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  # Requests to Vault go through a port-forward. WebSocket requires get, and SPDY requires create.
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
---
# Bind with a RoleBinding in Vault's namespace, or with a ClusterRoleBinding to search every namespace for unseal
# keys and root tokens. Its holder can read those Secrets, including any key or token in them. Optional: with
# `setup audit --no-secrets`, the checks of Secrets report warnings.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-audit-secrets
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list]
