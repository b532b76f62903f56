# The database of TenantOptions.PostgreSQL. Its data lasts as long as its pod.
apiVersion: v1
kind: Secret
metadata: {name: vaulttest-postgres}
stringData:
  password: ${PASSWORD}
  tls.crt: ${CERT}
  tls.key: ${KEY}
  roles.sql: CREATE ROLE app; ALTER DATABASE app OWNER TO app;
---
apiVersion: v1
kind: Service
metadata: {name: vaulttest-postgres}
spec:
  selector: {app: vaulttest-postgres}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: Pod
metadata:
  name: vaulttest-postgres
  labels: {app: vaulttest-postgres}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: postgres
      image: ${IMAGE}
      args:
        - postgres
        - --listen_addresses=*
        - --fsync=off
        - --ssl=on
        - --ssl_cert_file=/docker-entrypoint-initdb.d/tls.crt
        - --ssl_key_file=/docker-entrypoint-initdb.d/tls.key
      env:
        - {name: POSTGRES_USER, value: vault}
        - {name: POSTGRES_DB, value: app}
        - {name: POSTGRES_PASSWORD_FILE, value: /docker-entrypoint-initdb.d/password}
        - {name: PGDATA, value: /var/lib/postgresql/data/main}
      startupProbe: {tcpSocket: {port: 5432}, periodSeconds: 1, failureThreshold: 180}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
        - {name: run, mountPath: /var/run/postgresql}
        - {name: setup, mountPath: /docker-entrypoint-initdb.d}
  volumes:
    - {name: data, emptyDir: {}}
    - {name: run, emptyDir: {}}
    - {name: setup, secret: {secretName: vaulttest-postgres, defaultMode: 0o440}} # PostgreSQL rejects a world-readable key
# Only if Vault's egress is restricted:
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ${POLICY}
  namespace: ${VAULT_NAMESPACE}
spec:
  podSelector: ${VAULT_PODS}
  policyTypes: [Egress]
  egress:
    - ports: [{port: 5432}]
      to:
        - podSelector: {matchLabels: {app: vaulttest-postgres}}
          namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: ${NAMESPACE}
