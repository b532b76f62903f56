# In a cluster that has ingress-nginx, add the component own-class, which renames this class.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: nginx
spec:
  # The controller name of ingress-nginx, which Traefik's provider also serves.
  controller: k8s.io/ingress-nginx
---
# An alias for Vault's Service. It resolves by name, so connections follow the Service to the active
# pod instead of using Traefik's cached endpoints.
apiVersion: v1
kind: Service
metadata:
  name: vault
spec:
  type: ExternalName
  externalName: vault-active.vault.svc.cluster.local
  ports:
    - name: https
      port: 8200
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: vault
  annotations:
    # TLS terminates only in the Vault pod. The controller routes by SNI and passes the connection
    # through.
    nginx.ingress.kubernetes.io/ssl-passthrough: "true"
    # For controllers that support it: never forward plain HTTP.
    nginx.ingress.kubernetes.io/force-ssl-redirect: "true"
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
spec:
  ingressClassName: nginx
  # There is deliberately no tls section, which would give the controller a private key.
  rules:
    - host: vault.vaultproof.test
      http:
        paths:
          # Passthrough supports only the root path.
          - path: /
            pathType: Prefix
            backend:
              service:
                name: vault
                port:
                  number: 8200
