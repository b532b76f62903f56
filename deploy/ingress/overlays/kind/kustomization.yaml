# kind: exposed through a NodePort.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
# The version that is also available without a registry.
images:
  - {name: traefik, newTag: v3.7.1}
patches:
  - target:
      kind: Service
      name: traefik
    patch: |-
      - op: replace
        path: /spec/type
        value: NodePort
  - target:
      kind: Deployment
      name: traefik
    patch: |-
      # Run with the other services, away from the nodes that faults target.
      - op: add
        path: /spec/template/spec/nodeSelector
        value:
          vaultproof.dev/role: services
