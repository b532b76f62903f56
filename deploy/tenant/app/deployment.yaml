apiVersion: apps/v1
kind: Deployment
metadata:
  name: tenantapp
  labels:
    app.kubernetes.io/name: tenantapp
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: tenantapp
  template:
    metadata:
      labels:
        app.kubernetes.io/name: tenantapp
        # The database's network policy requires this label.
        vaultproof.dev/client: postgres
    spec:
      serviceAccountName: account-example
      # The token is mounted explicitly; see the volume below.
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: false
      terminationGracePeriodSeconds: 5
      # The database's name is fully qualified, so skip the search domains.
      dnsConfig:
        options:
          - name: ndots
            value: "1"
      # Vault's public host name, which is in its certificate and which the ingress routes by. This
      # entry resolves it if DNS does not.
      hostAliases:
        - ip: 192.0.2.1
          hostnames: ["vault.example.test"]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Group that may read the projected token.
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      initContainers:
        # Logs in with the service account token, renews the Vault token, and writes that token and
        # the database credentials to memory. It starts before the application and runs as a
        # sidecar.
        - name: vault-agent
          restartPolicy: Always
          image: hashicorp/vault:2.2.2
          imagePullPolicy: IfNotPresent
          command: ["/bin/vault", "agent", "-config=/etc/vault-agent/agent.hcl"]
          env:
            # The root filesystem is read-only.
            - name: HOME
              value: /tmp
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
            limits:
              memory: 256Mi
          # The application starts once the agent has written the credentials.
          startupProbe:
            exec:
              command: ["/bin/sh", "-c", "test -s /run/vault/database.json"]
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 120
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities:
              drop: ["ALL"]
            seccompProfile:
              type: RuntimeDefault
          volumeMounts:
            - name: agent
              mountPath: /etc/vault-agent
              readOnly: true
            - name: authorities
              mountPath: /etc/authorities
              readOnly: true
            - name: account
              mountPath: /var/run/secrets/vault
              readOnly: true
            - name: vault
              mountPath: /run/vault
            - name: tmp
              mountPath: /tmp
      containers:
        - name: app
          image: vaultproof/tenantapp:v0.13.0
          imagePullPolicy: IfNotPresent
          args:
            - -vault=https://vault.example.test:443
            - -vault-ca=/etc/authorities/vault.crt
            - -token-file=/run/vault/token
            - -kv=tenant-example-kv/data/app
            - -transit=tenant-example-transit
            - -transit-key=app
            - -postgres=postgres.postgres.svc.cluster.local:5432/db-example
            - -postgres-ca=/etc/authorities/postgres.crt
            - -credentials-file=/run/vault/database.json
            # Vault operations of each kind per second, and database connections.
            - -rate=2
            - -postgres-rate=1
          ports:
            - name: health
              containerPort: 8080
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 128Mi
          # Ready means that the application has read the agent's files. It does not depend on
          # Vault, because the application keeps using its current credentials.
          readinessProbe:
            httpGet:
              port: health
              path: /readyz
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              port: health
              path: /healthz
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext: *restricted
          volumeMounts:
            - name: authorities
              mountPath: /etc/authorities
              readOnly: true
            - name: vault
              mountPath: /run/vault
              readOnly: true
      volumes:
        - name: agent
          configMap:
            name: vault-agent
        - name: authorities
          configMap:
            name: authorities
        # Never written to disk.
        - name: vault
          emptyDir:
            medium: Memory
            sizeLimit: 1Mi
        - name: tmp
          emptyDir:
            medium: Memory
            sizeLimit: 16Mi
        # A ten-minute token that the kubelet rotates. Its audience is the API server, because the
        # token also authenticates its own TokenReview.
        - name: account
          projected:
            defaultMode: 0o440
            sources:
              - serviceAccountToken:
                  path: token
                  audience: audience-example
                  expirationSeconds: 600
