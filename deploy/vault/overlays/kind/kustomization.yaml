# kind: uses local storage, with the same hardening as the other overlays.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
# The minor version that is also available without a registry.
images:
  - {name: hashicorp/vault, newTag: 2.0.4}
patches:
  - target:
      kind: StatefulSet
      name: vault
    patch: |-
      # local-path binds a volume to the node of its first pod, so each pod keeps its zone.
      - op: add
        path: /spec/volumeClaimTemplates/0/spec/storageClassName
        value: standard
      # local-path does not enforce the size.
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 1Gi
      # All nodes share one machine, which may be small. The limit leaves room for `certify --fill`.
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests
        value: {cpu: 500m, memory: 128Mi}
  # Snapshots need a store that all pods share. A local-path volume is bound to one node, so that
  # would take a hostPath or another server. On kind, OPS-36 reports this as a note.
  - patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: vault
      spec:
        template:
          metadata:
            annotations:
              vaultproof.dev/disposable: "true"
