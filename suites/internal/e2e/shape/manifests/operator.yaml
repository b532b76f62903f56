# The custom resource that owns the StatefulSet. Each shape has an API group of its own, so that
# removing one shape does not affect another.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: vaults.{{.Namespace}}.vaultproof.test
spec:
  group: {{.Namespace}}.vaultproof.test
  scope: Namespaced
  names: {kind: Vault, plural: vaults}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties: {size: {type: integer}, image: {type: string}}
---
apiVersion: {{.Namespace}}.vaultproof.test/v1alpha1
kind: Vault
metadata:
  name: vault
  namespace: {{.Namespace}}
spec: {size: {{.Replicas}}, image: "{{.Image}}"}
