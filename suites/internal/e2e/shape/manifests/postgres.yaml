# External storage, with the tables that Vault's PostgreSQL backend requires.
apiVersion: v1
kind: ConfigMap
metadata:
  name: postgres-tables
data:
  vault.sql: |
    CREATE TABLE vault_kv_store (
      parent_path TEXT COLLATE "C" NOT NULL, path TEXT COLLATE "C", key TEXT COLLATE "C", value BYTEA,
      PRIMARY KEY (path, key)
    );
    CREATE INDEX ON vault_kv_store (parent_path);
    CREATE TABLE vault_ha_locks (
      ha_key TEXT COLLATE "C" PRIMARY KEY, ha_identity TEXT COLLATE "C" NOT NULL, ha_value TEXT COLLATE "C",
      valid_until TIMESTAMP WITH TIME ZONE NOT NULL
    );
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgres
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: postgres}}
  template:
    metadata:
      labels: {app: postgres}
    spec:
      automountServiceAccountToken: false
      nodeSelector: {vaultproof.dev/role: services}
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      containers:
        - name: postgres
          image: {{.PostgresImage}}
          args: [postgres, -c, "listen_addresses=*"]
          env:
            - {name: POSTGRES_USER, value: vault}
            - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}
            - {name: PGDATA, value: /var/lib/postgresql/data/main}
          startupProbe:
            exec: {command: [pg_isready, -q, -h, 127.0.0.1, -U, vault]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 180
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: run, mountPath: /var/run/postgresql}
            - {name: tables, mountPath: /docker-entrypoint-initdb.d}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: run, emptyDir: {}}
        - {name: tables, configMap: {name: postgres-tables}}
