# Renews Vault's certificate after half of its lifetime. The job has its own identity, so that
# Vault's pods cannot read the CA's key. `vaultproof deploy` gives it the nodes and the pull secrets
# of Vault's pods, and suspends it if cert-manager issues the certificate.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vault-certificate-renewal
  labels:
    app.kubernetes.io/name: vault
    app.kubernetes.io/instance: vault
spec:
  suspend: false
  schedule: "41 15 * * *"
  # A job that cannot start must not block the next one.
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels:
            app.kubernetes.io/name: vault
            app.kubernetes.io/instance: vault
            component: certificate-renewal
        spec:
          restartPolicy: Never
          serviceAccountName: vault-certificate-renewal
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 100
            runAsGroup: 1000
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: renew
              image: vaultproof/bootstrap:v0.13.0
              imagePullPolicy: IfNotPresent
              args: ["renew-certificate"]
              resources:
                requests:
                  cpu: 10m
                  memory: 32Mi
                limits:
                  memory: 128Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: vault-certificate-renewal
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: vault-certificate-renewal
rules:
  - apiGroups: [""]
    resources: ["secrets"]
    resourceNames: ["vault-ca-key"]
    verbs: ["get"]
  - apiGroups: [""]
    resources: ["secrets"]
    resourceNames: ["vault-server-tls"]
    verbs: ["get", "patch"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: vault-certificate-renewal
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: vault-certificate-renewal
subjects:
  - kind: ServiceAccount
    name: vault-certificate-renewal
    namespace: vault
