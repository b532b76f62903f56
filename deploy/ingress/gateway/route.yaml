apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: vaultproof
spec:
  controllerName: traefik.io/gateway-controller
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: vault
  namespace: ingress
spec:
  gatewayClassName: vaultproof
  listeners:
    - name: vault
      # TLS terminates in the Vault pod, so the listener has no certificate.
      protocol: TLS
      port: 8444
      tls:
        mode: Passthrough
      allowedRoutes:
        namespaces:
          from: Same
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata:
  name: vault
  namespace: ingress
spec:
  parentRefs:
    - name: vault
      sectionName: vault
  hostnames:
    - vault.vaultproof.test
  rules:
    - backendRefs:
        - name: vault-address
          port: 8200
