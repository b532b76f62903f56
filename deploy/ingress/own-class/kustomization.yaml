# Replaces the IngressClass nginx, so that the ingress can run in a cluster that has ingress-nginx.
# `vaultproof deploy` adds this, unless an earlier release created the class nginx.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  # The controller name differs too, because ingress-nginx serves every class that has its own.
  - target:
      kind: IngressClass
      name: nginx
    patch: |-
      - op: replace
        path: /metadata/name
        value: vaultproof-nginx
      - op: replace
        path: /spec/controller
        value: traefik.io/vaultproof
  - target:
      kind: Ingress
      name: vault
    patch: |-
      - op: replace
        path: /spec/ingressClassName
        value: vaultproof-nginx
  - target:
      kind: Deployment
      name: traefik
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --providers.kubernetesIngressNGINX.controllerClass=traefik.io/vaultproof
