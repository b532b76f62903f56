# Applies values.env to the nightly run: the registry that `vaultproof images push` populated, the
# exports and the schedule. On GKE, the run must end before the maintenance window. It takes at most
# six hours, including a late start.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: vaultproof-nightly-values
    envs: [values.env]
    options:
      disableNameSuffixHash: true
      annotations:
        config.kubernetes.io/local-config: "true" # input for kustomize, not applied
  - name: vaultproof-exports
    namespace: vaultproof-system
    behavior: merge
    envs: [values.env]
    options:
      disableNameSuffixHash: true
replacements:
  - source: {kind: ConfigMap, name: vaultproof-nightly-values, fieldPath: data.SCHEDULE}
    targets:
      - select: {kind: CronJob, name: vaultproof-nightly}
        fieldPaths: [spec.schedule]
  - source: {kind: ConfigMap, name: vaultproof-nightly-values, fieldPath: data.TIME_ZONE}
    targets:
      - select: {kind: CronJob, name: vaultproof-nightly}
        fieldPaths: [spec.timeZone]
  - source: {kind: ConfigMap, name: vaultproof-nightly-values, fieldPath: data.REGISTRY}
    targets:
      - select: {kind: CronJob, name: vaultproof-nightly}
        fieldPaths: ["spec.jobTemplate.spec.template.spec.containers.[name=suites].env.[name=REGISTRY].value"]
      - select: {kind: CronJob, name: vaultproof-nightly}
        fieldPaths: ["spec.jobTemplate.spec.template.spec.containers.[name=suites].image"]
        options: {delimiter: /, index: 0}
