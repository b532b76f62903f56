# What else runs in the third party's cluster. The test labels the cluster-scoped objects, to delete them.
apiVersion: v1
kind: Namespace
metadata: {name: bystander-shop}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: app, namespace: bystander-shop}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: bystander-shop}
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: Pod
metadata:
  name: postgres
  namespace: bystander-shop
  labels: {app: postgres}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  nodeSelector: {vaultproof.dev/role: services}
  securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
  containers:
    - name: postgres
      image: ${POSTGRES_IMAGE}
      args: [postgres, --listen_addresses=*, --fsync=off]
      env:
        - {name: POSTGRES_USER, value: vault}
        - {name: POSTGRES_PASSWORD, value: "${POSTGRES_PASSWORD}"}
        - {name: PGDATA, value: /var/lib/postgresql/data/main}
      volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
        - {name: run, mountPath: /var/run/postgresql}
  volumes:
    - {name: data, emptyDir: {}}
    - {name: run, emptyDir: {}}
---
# The namespace that the team provides for a hardened stack.
apiVersion: v1
kind: Namespace
metadata: {name: bystander-stack, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: Secret
metadata: {name: vault-notes, namespace: bystander-stack}
stringData: {owner: platform}
---
# The remaining objects have names like those of a run's objects.
apiVersion: v1
kind: Namespace
metadata: {name: vaultproof-capture-x}
---
apiVersion: v1
kind: Namespace
metadata: {name: vaultproof-rehearse-x}
---
apiVersion: v1
kind: Pod
metadata: {name: vaultproof-twin-x, namespace: vaultproof-capture-x}
spec:
  automountServiceAccountToken: false
  schedulingGates: [{name: vaultproof.test/never}] # it needs no CPU time
  containers: [{name: idle, image: "${POSTGRES_IMAGE}"}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: vaultproof-login-x, namespace: bystander}
---
apiVersion: v1
kind: Service
metadata: {name: prober-x, namespace: bystander}
spec:
  ports: [{port: 9115}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: vaultproof-run, namespace: bystander}
data: {schedule: weekly}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: vaultproof-tenant-shop-x}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: app, namespace: bystander-shop}]
