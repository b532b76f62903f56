# The nightly failover test of your own Vault, which logs in with Kubernetes auth. Create the policy and the login as
# suites/docs/ci.md describes, set your registry in deploy/nightly/components/values/values.env, then run:
#
#   vaultproof setup failover -n NAMESPACE | kubectl apply -f -
#   kubectl apply -k deploy/nightly/overlays/own-vault
#
# With these roles, a passing run has the verdict chosen-passed. To certify Vault, install Chaos Mesh, and add
# --chaos-mesh to the first command.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
components:
  - ../../components/own-vault
  - ../../components/values
  # Uncomment this to fail on regressions from ConfigMap vaultproof-baseline (deploy/README.md):
  # - ../../components/baseline
configMapGenerator:
  - name: vaultproof-settings
    namespace: vaultproof-system
    files: [accepted.yaml, target.yaml]
    options:
      disableNameSuffixHash: true
      labels: {app.kubernetes.io/managed-by: vaultproof, app.kubernetes.io/part-of: vaultproof-nightly}
patches:
  # Vault's namespace, the role, and the mount of the auth method.
  - target: {kind: CronJob}
    patch: |-
      - op: replace
        path: /spec/jobTemplate/spec/template/spec/containers/0/args/1
        value: -namespace=vault
      - op: add
        path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
        value: {name: VAULTPROOF_VAULT_ROLE, value: vaultproof-nightly}
      - op: add
        path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
        value: {name: VAULTPROOF_VAULT_AUTH, value: kubernetes}
      # If the registry requires a login, create a pull secret in vaultproof-system, and add it to this list, as in
      # [{name: registry}]. For the prober, create it in Vault's namespace too, and set helpers.imagePullSecrets in target.yaml.
      - op: add
        path: /spec/jobTemplate/spec/template/spec/imagePullSecrets
        value: []
