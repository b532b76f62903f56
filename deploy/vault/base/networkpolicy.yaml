# Deny all ingress and egress except what the policies below allow.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
# Only pods with the client label, in any namespace, can reach port 8200.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-clients
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
      component: server
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              vaultproof.dev/client: vault
      ports:
        - protocol: TCP
          port: 8200
---
# Only scrapers and peers can reach the sidecar. Probes need no rule, because the kubelet can always
# reach the pods on its node. To allow Prometheus, label its pods, in any namespace:
#   spec.podMetadata.labels: {vaultproof.dev/scraper: "true"}   in the Prometheus object
# or label a namespace, to allow all of its pods:
#   kubectl label namespace monitoring vaultproof.dev/scraper=true
# Vault's own metrics are on port 8200 and require a token, so their scraper also needs the client
# label.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-metrics
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
      component: server
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              vaultproof.dev/scraper: "true"
        - namespaceSelector:
            matchLabels:
              vaultproof.dev/scraper: "true"
      ports:
        - protocol: TCP
          port: 8210
---
# Peers: 8200 to join, 8201 for raft and request forwarding, and 8210 for the sidecars to find out
# whether the active pod is degraded.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-peers
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
      component: server
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: vault
              component: server
      ports:
        - protocol: TCP
          port: 8200
        - protocol: TCP
          port: 8201
        - protocol: TCP
          port: 8210
  egress:
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: vault
              component: server
      ports:
        - protocol: TCP
          port: 8200
        - protocol: TCP
          port: 8201
        - protocol: TCP
          port: 8210
---
# DNS, to resolve the peers and the key store.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-dns
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
    matchExpressions:
      - {key: component, operator: In, values: [server, restore-drill]}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
          podSelector:
            matchLabels:
              k8s-app: kube-dns
      ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
---
# The sidecar patches pod labels through the API server, and the renewal job a Secret.
# `vaultproof deploy` replaces this unroutable placeholder with the API server's network.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-api-server
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
    matchExpressions:
      - {key: component, operator: In, values: [server, certificate-renewal]}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 192.0.2.1/32
      ports:
        - protocol: TCP
          port: 6443
---
# The key store is outside the cluster. `vaultproof deploy` sets its addresses, as above.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: vault-custody
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: vault
    matchExpressions:
      - {key: component, operator: In, values: [server, restore-drill]}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 192.0.2.2/32
      ports:
        - protocol: TCP
          port: 443
