# The key service of a transit seal: a second Vault. Its volume holds the transit key and its own
# unseal key, so that it recovers from a network partition, a restart and a scale to zero.
apiVersion: v1
kind: Service
metadata:
  name: transit
spec:
  selector: {app: transit}
  ports: [{name: http, port: 8200}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: transit
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: transit
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: transit}}
  template:
    metadata:
      labels: {app: transit}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      nodeSelector: {vaultproof.dev/role: services}
      securityContext: {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000}
      containers:
        - name: transit
          image: {{.Image}}
          command:
            - /bin/sh
            - -ec
            - |
              cd /vault/data
              rm -f /tmp/ready
              [ -e configured ] || rm -rf storage
              cat >/tmp/transit.hcl <<END
              disable_mlock = true
              storage "file" { path = "/vault/data/storage" }
              listener "tcp" {
                address     = "0.0.0.0:8200"
                tls_disable = 1
              }
              END
              vault server -config=/tmp/transit.hcl &
              until wget -qO /dev/null "$VAULT_ADDR/v1/sys/seal-status" 2>/dev/null; do sleep 0.2; done
              [ -e configured ] || vault operator init -key-shares=1 -key-threshold=1 >init
              vault operator unseal "$(sed -n 's/^Unseal Key 1: //p' init)"
              if [ ! -e configured ]; then
                export VAULT_TOKEN="$(sed -n 's/^Initial Root Token: //p' init)"
                vault secrets enable transit
                vault write -f transit/keys/autounseal >/dev/null
                echo 'path "transit/+/autounseal" { capabilities = ["update"] }' | vault policy write autounseal -
                vault token create -id="$SEAL_TOKEN" -policy=autounseal -orphan -period=24h >/dev/null
                touch configured
              fi
              touch /tmp/ready
              wait
          env:
            - {name: VAULT_ADDR, value: "http://127.0.0.1:8200"}
            - {name: SEAL_TOKEN, valueFrom: {secretKeyRef: {name: transit-token, key: token}}}
          ports: [{name: http, containerPort: 8200}]
          startupProbe:
            exec: {command: [/bin/sh, -c, "test -e /tmp/ready"]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 180
          volumeMounts: [{name: data, mountPath: /vault/data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: transit}}]
