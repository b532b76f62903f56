# kind: uses local storage, with the same hardening as the other overlays.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
patches:
  - target:
      kind: StatefulSet
      name: vault
    patch: |-
      # local-path binds a volume to the node of its first pod, so each pod keeps its zone.
      - op: add
        path: /spec/volumeClaimTemplates/0/spec/storageClassName
        value: standard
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
  # Room for the synthetic data of `certify --fill`. An empty Vault uses no more memory for it.
  - patch: |-
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: vault
      spec:
        template:
          spec:
            containers:
              - name: vault
                resources:
                  limits:
                    memory: 4Gi
