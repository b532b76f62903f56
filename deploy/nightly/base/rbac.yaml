# The minimum permissions for the cluster profile; a test derives them from the code. They are broad
# because the run injects faults, and exec in a Chaos Mesh daemon is equivalent to root on the node.
# Do not use this service account for anything else.
#
# Not granted: listing Secrets, creating namespaces (these manifests create them), and deleting
# namespaces (use `vaultproof recover`).
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-nightly
rules:
  # Find pods and their nodes, including the Chaos Mesh daemons and leftovers from earlier runs.
  - apiGroups: [""]
    resources: ["pods", "nodes", "namespaces"]
    verbs: ["list"]
  # Drain nodes: cordon, evict pods, and identify DaemonSet pods.
  - apiGroups: [""]
    resources: ["nodes"]
    verbs: ["get", "patch"]
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["get"]
  - apiGroups: [""]
    resources: ["pods/eviction"]
    verbs: ["create"]
  - apiGroups: ["apps"]
    resources: ["daemonsets"]
    verbs: ["get"]
  - apiGroups: ["chaos-mesh.org"]
    resources: ["networkchaos", "podchaos", "stresschaos"]
    verbs: ["list"]
  # Find the marked Roles that an interrupted run modified and did not restore.
  - apiGroups: ["rbac.authorization.k8s.io"]
    resources: ["roles"]
    verbs: ["list"]
  # Find active runs, whose objects must not be cleaned up.
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["list"]
  # Verify that Vault's service account has lost the permission that a fault removes.
  - apiGroups: ["authorization.k8s.io"]
    resources: ["subjectaccessreviews"]
    verbs: ["create"]
  # Verify before any restart that a pod could get a new volume.
  - apiGroups: ["storage.k8s.io"]
    resources: ["storageclasses"]
    verbs: ["list"]
  # Verify before each restart that the new pod could not start on a node without its data.
  - apiGroups: [""]
    resources: ["persistentvolumes"]
    verbs: ["get"]
  # If a NetworkPolicy would block the new pod, find out whether another kind of policy may allow that traffic.
  - apiGroups: ["cilium.io"]
    resources: ["ciliumclusterwidenetworkpolicies", "ciliumnetworkpolicies"]
    verbs: ["list"]
  - apiGroups: ["crd.projectcalico.org"]
    resources: ["globalnetworkpolicies", "networkpolicies"]
    verbs: ["list"]
  - apiGroups: ["policy.networking.k8s.io"]
    resources: ["adminnetworkpolicies"]
    verbs: ["list"]
  # Find Vault's clients, which must work again after a fault.
  - apiGroups: ["admissionregistration.k8s.io"]
    resources: ["mutatingwebhookconfigurations"]
    verbs: ["list"]
  - apiGroups: ["external-secrets.io"]
    resources: ["clustersecretstores", "externalsecrets", "secretstores"]
    verbs: ["list"]
  - apiGroups: ["secrets.hashicorp.com"]
    resources: ["vaultauthglobals", "vaultauths", "vaultconnections", "vaultdynamicsecrets", "vaultpkisecrets", "vaultstaticsecrets"]
    verbs: ["list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-nightly
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
---
# In Vault's namespace: read state and inject faults.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-nightly
  namespace: vault
rules:
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["get", "list", "watch", "create", "patch", "delete"]
  - apiGroups: [""]
    resources: ["pods/log"]
    verbs: ["get"]
  # WebSocket requires get; SPDY requires create.
  - apiGroups: [""]
    resources: ["pods/exec", "pods/portforward"]
    verbs: ["get", "create"]
  - apiGroups: [""]
    resources: ["pods/eviction"]
    verbs: ["create"]
  - apiGroups: [""]
    resources: ["services", "events"]
    verbs: ["list"]
  - apiGroups: [""]
    resources: ["configmaps"]
    verbs: ["get", "list", "create"]
  # Verify before any restart that a pod would come back. Exec already exposes the Secrets that Vault mounts.
  - apiGroups: [""]
    resources: ["persistentvolumeclaims", "secrets", "serviceaccounts"]
    verbs: ["get"]
  - apiGroups: [""]
    resources: ["resourcequotas"]
    verbs: ["list"]
  - apiGroups: ["apps"]
    resources: ["controllerrevisions"]
    verbs: ["get", "list"]
  - apiGroups: ["networking.k8s.io"]
    resources: ["networkpolicies"]
    verbs: ["list"]
  # Check how many more pods a drain could evict while one is unavailable.
  - apiGroups: ["policy"]
    resources: ["poddisruptionbudgets"]
    verbs: ["list"]
  - apiGroups: ["apps"]
    resources: ["statefulsets"]
    verbs: ["get", "list"]
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["list", "watch"]
  - apiGroups: ["networking.k8s.io"]
    resources: ["ingresses"]
    verbs: ["get", "list"]
  # Temporarily remove the sidecar's permission to patch labels, and restore it.
  - apiGroups: ["rbac.authorization.k8s.io"]
    resources: ["rolebindings"]
    verbs: ["list"]
  - apiGroups: ["rbac.authorization.k8s.io"]
    resources: ["roles"]
    verbs: ["get", "update"]
  # After Chaos Mesh 2.8.4, its webhook requires update for a patch, such as the removal of a stuck fault's finalizers.
  - apiGroups: ["chaos-mesh.org"]
    resources: ["networkchaos", "podchaos", "stresschaos"]
    verbs: ["get", "create", "update", "patch", "delete"]
  # The Lease that shows other runs that this one is active.
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["create", "patch", "delete"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-nightly
  namespace: vault
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
---
# In the runner's namespace: the probers (a Job if --load requires several), and the service account
# token for the key store.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-nightly
  namespace: vaultproof-system
rules:
  - apiGroups: [""]
    resources: ["namespaces", "serviceaccounts"]
    verbs: ["get"]
  - apiGroups: [""]
    resources: ["serviceaccounts/token"]
    verbs: ["create"]
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["get", "list", "create", "delete"]
  # Measure how long the cluster takes to apply a change of a Service.
  - apiGroups: [""]
    resources: ["services"]
    verbs: ["create", "patch"]
  - apiGroups: ["batch"]
    resources: ["jobs"]
    verbs: ["create", "delete"]
  - apiGroups: [""]
    resources: ["pods/log"]
    verbs: ["get"]
  - apiGroups: [""]
    resources: ["pods/exec", "pods/portforward"]
    verbs: ["get", "create"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-nightly
  namespace: vaultproof-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
---
# In the Chaos Mesh namespace: exec in its daemons, so that witnesses can verify that a fault is
# active on a node.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-nightly
  namespace: chaos-mesh
rules:
  - apiGroups: [""]
    resources: ["pods/exec"]
    verbs: ["get", "create"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-nightly
  namespace: chaos-mesh
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
---
# Find the API server and DNS addresses, to partition Vault from them.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-nightly
  namespace: default
rules:
  - apiGroups: [""]
    resources: ["services"]
    verbs: ["get"]
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-nightly
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vaultproof-nightly
  namespace: kube-system
rules:
  - apiGroups: [""]
    resources: ["services"]
    verbs: ["get", "list"]
  - apiGroups: ["discovery.k8s.io"]
    resources: ["endpointslices"]
    verbs: ["list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vaultproof-nightly
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vaultproof-nightly
subjects:
  - kind: ServiceAccount
    name: vaultproof-runner
    namespace: vaultproof-system
