apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout}
spec:
  selector:
    matchLabels: {app: checkout}
  template:
    metadata:
      labels: {vaultproof.dev/client: vault, app: checkout}
    spec:
      serviceAccountName: app
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: app
          image: checkout:test
          imagePullPolicy: Never
          envFrom: [{configMapRef: {name: vaulttest}}] # Vault's address and CA, and the tenant's role
          env: [{name: BUG, value: "${CHECKOUT_BUG}"}]
          readinessProbe: {httpGet: {path: /price, port: 8080}, periodSeconds: 1}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
