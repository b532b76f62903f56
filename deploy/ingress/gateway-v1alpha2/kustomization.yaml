# Add this after the component gateway if the cluster serves TLSRoute only as v1alpha2, as in the
# experimental channel of Gateway API 1.4. It selects an unmaintained Traefik, so
# `vaultproof deploy` adds it only on kind, and to an ingress that already has it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
  # Traefik 3.7 reads only v1.
  - name: traefik
    newTag: v3.6.12
patches:
  - target:
      kind: TLSRoute
      name: vault
    patch: |-
      - op: replace
        path: /apiVersion
        value: gateway.networking.k8s.io/v1alpha2
  - target:
      kind: Deployment
      name: traefik
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --providers.kubernetesGateway.experimentalChannel=true
  # With the experimental channel, Traefik does not start the provider unless it can list TCPRoutes.
  - target:
      kind: Role
      name: traefik-gateway
    patch: |-
      - op: add
        path: /rules/0/resources/-
        value: tcproutes
