# For the copies of `vaultproof gate` and `drill`, with base.yaml. Do not apply it to Kubernetes before 1.30.
#
# A rehearsal creates a namespace, and binds the ClusterRole vaultproof-rehearsal to its own user there. RBAC cannot
# limit that to a name prefix, so two admission policies do. Without them, these roles are equivalent to cluster-admin.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: vaultproof-rehearsal-namespaces
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], resources: [namespaces], operations: [CREATE, DELETE]}
      - {apiGroups: [rbac.authorization.k8s.io], apiVersions: ["*"], resources: [rolebindings], operations: [CREATE]}
  matchConditions:
    # The verb "confined" marks the subjects of the role below. Administrators have every verb, including "unconfined".
    - name: subject-of-the-role
      expression: >-
        authorizer.group('vaultproof.dev').resource('rehearsals').check('confined').allowed() &&
        !authorizer.group('vaultproof.dev').resource('rehearsals').check('unconfined').allowed()
  validations:
    - expression: "(request.resource.resource == 'namespaces' ? request.name : request.namespace).startsWith('vaultproof-rehearse-')"
      message: this user may manage only the namespaces of upgrade rehearsals (vaultproof-rehearse-*)
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: vaultproof-rehearsal-namespaces
spec: {policyName: vaultproof-rehearsal-namespaces, validationActions: [Deny]}
---
# The user chooses the Pod Security level of the namespace, and only "privileged" admits Vault's IPC_LOCK.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: vaultproof-rehearsal-pods
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}
  matchConditions:
    - name: rehearsal
      expression: request.namespace.startsWith('vaultproof-rehearse-')
  validations:
    - expression: >-
        !object.spec.?hostNetwork.orValue(false) && !object.spec.?hostPID.orValue(false) &&
        !object.spec.?hostIPC.orValue(false) && object.spec.?volumes.orValue([]).all(v, !has(v.hostPath))
      message: a pod of an upgrade rehearsal may not use the namespaces or files of its node
      reason: Forbidden
    - expression: >-
        (object.spec.containers + object.spec.?initContainers.orValue([])).all(c,
          !c.?securityContext.?privileged.orValue(false) &&
          c.?securityContext.?capabilities.?add.orValue([]).all(name, name == 'IPC_LOCK'))
      message: a pod of an upgrade rehearsal may not be privileged, or add a capability other than IPC_LOCK
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: vaultproof-rehearsal-pods
spec: {policyName: vaultproof-rehearsal-pods, validationActions: [Deny]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-upgrade-rehearse
rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [create, delete]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], verbs: [create]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], verbs: [bind], resourceNames: [vaultproof-rehearsal]}
  - {apiGroups: [vaultproof.dev], resources: [rehearsals], verbs: [confined]}
  # Find the namespaces that killed rehearsals left.
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}
  # With --allow-seal-access: verify that the address of the key service serves nothing else.
  - {apiGroups: [""], resources: [services], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: vaultproof-upgrade-rehearse
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: vaultproof-upgrade-rehearse}
subjects: [{kind: ServiceAccount, name: vaultproof, namespace: vaultproof-system}]
---
# Do not bind this role. Each rehearsal binds it in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: vaultproof-rehearsal
rules:
  - {apiGroups: [batch], resources: [jobs], verbs: [create, list, delete]}
  - {apiGroups: [""], resources: [configmaps, secrets, serviceaccounts], verbs: [create]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [list]}
  - {apiGroups: [""], resources: [pods/exec, pods/portforward], verbs: [get, create]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create, list]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, patch, delete]}
  # Let a pod delete the namespace if vaultproof is killed.
  - {apiGroups: [rbac.authorization.k8s.io], resources: [roles], verbs: [create]}
