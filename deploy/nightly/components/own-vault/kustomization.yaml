# Adapts the nightly run to a Vault that vaultproof did not deploy, for overlays/own-vault.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  # deploy/access has the namespace, the service account, and narrower roles.
  - target: {kind: Namespace|ServiceAccount|Role|RoleBinding|ClusterRole|ClusterRoleBinding}
    patch: |-
      {$patch: delete, apiVersion: v1, kind: Unused, metadata: {name: unused}}
  - target: {kind: CronJob, name: vaultproof-nightly}
    patch: |-
      - {op: test, path: /spec/jobTemplate/spec/template/spec/containers/0/args/2, value: -profile=cluster}
      - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/args/2, value: -profile=failover}
      # This profile has no random walk.
      - {op: test, path: /spec/jobTemplate/spec/template/spec/containers/0/args/5, value: -walk=1h}
      - {op: remove, path: /spec/jobTemplate/spec/template/spec/containers/0/args/5}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -target=/settings/target.yaml}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -accepted=/settings/accepted.yaml}
  - patch: |-
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: vaultproof-nightly, namespace: vaultproof-system}
      spec:
        jobTemplate:
          spec:
            template:
              spec:
                serviceAccountName: vaultproof
                containers:
                  - name: suites
                    env:
                      - {name: VAULTPROOF_VAULT_JWT_FILE, value: /var/run/secrets/vault/jwt}
                    volumeMounts:
                      - {name: settings, mountPath: /settings, readOnly: true}
                      - {name: jwt, mountPath: /var/run/secrets/vault, readOnly: true}
                volumes:
                  - name: settings
                    configMap: {name: vaultproof-settings}
                  # The API server rejects this audience, so Vault cannot act as the service account.
                  - name: jwt
                    projected:
                      sources:
                        - serviceAccountToken: {path: jwt, audience: vaultproof, expirationSeconds: 600}
