# Vault's TLS certificates, if the cluster has cert-manager. The Secrets have the same names and
# format as those of the built-in issuer. `vaultproof deploy` sets the namespace and the DNS names.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: vault-selfsigned
spec:
  selfSigned: {}
---
# The root CA. To use your own CA instead, patch the issuerRef of vault-server in the settings file.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: vault-ca
spec:
  isCA: true
  # `vaultproof deploy` keeps the name of a root that the built-in issuer created.
  commonName: vaultproof vault
  secretName: vault-ca-key
  # `vaultproof remove` identifies the Secret by this label.
  secretTemplate:
    labels: {app.kubernetes.io/managed-by: vaultproof}
  # Five years. A client that trusts this CA trusts every renewed server certificate.
  duration: 43800h
  renewBefore: 4320h
  privateKey:
    algorithm: ECDSA
    size: 256
    # Keep the key on renewal, so that clients that trust the old certificate still connect.
    rotationPolicy: Never
  issuerRef:
    kind: Issuer
    name: vault-selfsigned
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: vault-ca
spec:
  ca:
    secretName: vault-ca-key
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: vault-server
spec:
  commonName: vault-active
  secretName: vault-server-tls
  secretTemplate:
    labels: {app.kubernetes.io/managed-by: vaultproof}
  # Short, so that renewal is routine. Vault reloads the certificate without a restart.
  duration: 2160h
  renewBefore: 720h
  usages: ["digital signature", "server auth"]
  privateKey:
    algorithm: ECDSA
    size: 256
    encoding: PKCS8
    # Rotate the key with each certificate, to limit the use of a leaked key.
    rotationPolicy: Always
  # `vaultproof deploy` sets both.
  dnsNames: [vault-active]
  ipAddresses: ["127.0.0.1"]
  issuerRef:
    kind: Issuer
    name: vault-ca
