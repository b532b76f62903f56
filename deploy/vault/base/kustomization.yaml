apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: vault
resources:
  - namespace.yaml
  - priorityclass.yaml
  - serviceaccount.yaml
  - rbac.yaml
  - services.yaml
  - networkpolicy.yaml
  - pdb.yaml
  - statefulset.yaml
  - restore-drill.yaml
  - certificate-renewal.yaml
configMapGenerator:
  - name: vault-config
    files:
      - vault.hcl
      - extra.hcl
generatorOptions:
  # No name suffix, so that a content change leaves no old ConfigMap behind. `vaultproof deploy`
  # rolls the pods with a checksum in the pod template.
  disableNameSuffixHash: true
labels:
  # vaultproof modifies and deletes only objects with this label.
  - pairs:
      app.kubernetes.io/managed-by: vaultproof
    includeSelectors: false
    includeTemplates: true
