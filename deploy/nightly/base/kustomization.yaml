# Runs the checks every night inside Vault's cluster. It requires your registry, so apply it through
# overlays/values.
#
# This expects Vault in namespace vault and Chaos Mesh in namespace chaos-mesh. If yours differ,
# change them in rbac.yaml, and change Vault's in cronjob.yaml.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - serviceaccount.yaml
  - rbac.yaml
  - artifacts.yaml
  - cronjob.yaml
# Where the results are sent; empty means nowhere. components/values overrides these. Kubernetes leaves the reference
# to an undefined variable in the CronJob's arguments as it is, so each must exist.
configMapGenerator:
  - name: vaultproof-exports
    namespace: vaultproof-system
    literals: [CLUSTER_NAME=, PUSHGATEWAY=, WEBHOOK=]
    options:
      disableNameSuffixHash: true
labels:
  - pairs:
      app.kubernetes.io/managed-by: vaultproof
      app.kubernetes.io/part-of: vaultproof-nightly
