# The key service of an awskms seal: an emulator of AWS KMS. It loads its key again at every start.
apiVersion: v1
kind: Service
metadata:
  name: kms
spec:
  selector: {app: kms}
  ports: [{port: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kms
spec:
  selector: {matchLabels: {app: kms}}
  template:
    metadata:
      labels: {app: kms}
    spec:
      automountServiceAccountToken: false
      nodeSelector: {vaultproof.dev/role: services}
      securityContext: {runAsNonRoot: true, runAsUser: 65532}
      containers:
        - name: kms
          image: {{.KMSImage}}
          imagePullPolicy: Never
          command: [/local-kms]
          env:
            - {name: KMS_REGION, value: eu-west-2}
            - {name: KMS_DATA_PATH, value: /data/keys}
            - {name: KMS_SEED_PATH, value: /init/seed.yaml}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: seed, mountPath: /init}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: seed, secret: {secretName: kms-seed}}
