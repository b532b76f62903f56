# For `vaultproof failover`, with base.yaml and load.yaml. chaos-mesh.yaml adds more faults.
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-failover
rules:
  # Drain a node. Only Vault's pods are evicted.
  - {apiGroups: [""], resources: [nodes], verbs: [patch]}
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get]}
  # Observe a node that is powered off, on kind.
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get]}
  # Verify before any restart that a pod could get a new volume.
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list]}
  # Find the addresses of the API server, the key service and the ingress.
  - {apiGroups: [""], resources: [services], verbs: [get, list]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [ingressclasses, ingresses], verbs: [get, list]}
  - {apiGroups: [gateway.networking.k8s.io], resources: [gatewayclasses, gateways, httproutes, tlsroutes], verbs: [get, list]}
  - {apiGroups: [route.openshift.io], resources: [routes], verbs: [list]}
  - {apiGroups: [traefik.io, traefik.containo.us], resources: [ingressroutes, ingressroutetcps, traefikservices], verbs: [list]}
  - {apiGroups: [networking.istio.io], resources: [virtualservices], verbs: [list]}
  - {apiGroups: [projectcontour.io], resources: [httpproxies], verbs: [list]}
  - {apiGroups: [k8s.nginx.org], resources: [transportservers, virtualserverroutes, virtualservers], verbs: [list]}
  # Find a NetworkPolicy that would block the prober.
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list]}
  # Find Vault's clients, which must work again after a fault.
  - {apiGroups: [admissionregistration.k8s.io], resources: [mutatingwebhookconfigurations], verbs: [list]}
  - {apiGroups: [external-secrets.io], resources: [clustersecretstores, externalsecrets, secretstores], verbs: [list]}
  - {apiGroups: [secrets.hashicorp.com], resources: [vaultauthglobals, vaultauths, vaultconnections, vaultdynamicsecrets, vaultpkisecrets, vaultstaticsecrets], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-failover
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-failover}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-failover
  namespace: vaultproof-system
rules:
  # Measure how long the cluster takes to apply a change of a Service.
  - {apiGroups: [""], resources: [services], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-failover
  namespace: vaultproof-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-failover}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-failover
  namespace: vault
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, patch]}
  - {apiGroups: [""], resources: [pods/eviction, configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [resourcequotas], verbs: [list]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
  # Search the earlier pod templates for unseal keys.
  - {apiGroups: [apps], resources: [controllerrevisions, replicasets], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-failover
  namespace: vault
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: vaultproof-failover}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
