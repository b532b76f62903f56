# Also exposes Vault through a TLSRoute, on a separate port so that each route is tested
# independently. `vaultproof deploy` adds this if the Gateway API 1.5 or later is installed.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
  - backend.yaml
  - route.yaml
patches:
  - target:
      kind: Deployment
      name: traefik
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --entryPoints.gateway.address=:8444
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --providers.kubernetesGateway.namespaces=ingress
      # Every Traefik has the same controller name, so ignore the classes of other installations.
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --providers.kubernetesGateway.labelSelector=app.kubernetes.io/managed-by=vaultproof
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value:
          name: gateway
          containerPort: 8444
  - target:
      kind: Service
      name: traefik
    patch: |-
      - op: add
        path: /spec/ports/-
        value:
          name: gateway
          port: 8444
          targetPort: gateway
  - target:
      kind: NetworkPolicy
      name: doors
    patch: |-
      - op: add
        path: /spec/ingress/0/ports/-
        value:
          protocol: TCP
          port: 8444
