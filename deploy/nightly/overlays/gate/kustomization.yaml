# Gives a user the permissions of the nightly run, without the CronJob. The release gate on GKE runs as
# GOOGLE_ACCOUNT: replace the address below with it, then run:
#
#   kubectl apply -k deploy/nightly/overlays/gate
#
# The bindings are those of the nightly run. If you use both, add the last patch to overlays/values instead.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
patches:
  - patch: |-
      {$patch: delete, apiVersion: batch/v1, kind: CronJob, metadata: {name: vaultproof-nightly, namespace: vaultproof-system}}
  - patch: |-
      {$patch: delete, apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: vaultproof-artifacts, namespace: vaultproof-system}}
  - patch: |-
      {$patch: delete, apiVersion: v1, kind: ConfigMap, metadata: {name: vaultproof-exports, namespace: vaultproof-system}}
  - target: {kind: RoleBinding|ClusterRoleBinding}
    patch: |-
      - {op: add, path: /subjects/-, value: {apiGroup: rbac.authorization.k8s.io, kind: User, name: gate@example.invalid}}
