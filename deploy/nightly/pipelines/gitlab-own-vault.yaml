# Copy to .gitlab-ci.yml, or include it, and add a schedule. It tests the failover of your own Vault, however it was
# installed. The faults cause downtime for its clients. It requires a runner that can reach the API server, and:
# - VAULT_KUBECONFIG (type File): a kubeconfig with the roles in deploy/access/{base,load,failover}.yaml.
# - VAULTPROOF_REPOSITORY: the Git URL of your copy of vaultproof. VAULTPROOF_REF optionally selects its branch or tag.
# - WEBHOOK (masked), optional: the URL that receives the result, such as a Slack incoming webhook.
# - PROBER_IMAGE: a prober image, only if Vault's image has no shell.
# - vault/target.yaml, vault/accepted.yaml and vault/baseline.json, if you have them.
# - This role in Vault, with the policy in suites/docs/ci.md. Protect the branch: its jobs can log in.
#
#   vault auth enable jwt
#   vault write auth/jwt/config oidc_discovery_url=https://gitlab.com
#   vault write auth/jwt/role/vaultproof-nightly role_type=jwt user_claim=sub bound_audiences=vaultproof \
#     bound_subject=project_path:GROUP/PROJECT:ref_type:branch:ref:main token_policies=vaultproof-nightly token_ttl=1h
vault-nightly:
  stage: test
  image: golang:1.26
  timeout: 5 hours
  interruptible: false
  # Concurrent runs would report each other's faults as Vault failures.
  resource_group: vaultproof-staging
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  id_tokens:
    VAULTPROOF_ID_TOKEN: {aud: vaultproof}
  variables:
    VAULTPROOF_VAULT_AUTH: jwt
    # Without these two, GitLab skips after_script when the job times out.
    RUNNER_SCRIPT_TIMEOUT: 4h45m
    RUNNER_AFTER_SCRIPT_TIMEOUT: 5m
  script:
    - git clone --depth 1 ${VAULTPROOF_REF:+"--branch=$VAULTPROOF_REF"} -- "${VAULTPROOF_REPOSITORY:?set it to the Git URL of your copy of vaultproof}" vaultproof
    - go build -C vaultproof -o bin/ ./suites/cmd/vaultproof
    # Exit codes: 0 certified, 1 not certified, 2 inconclusive, 3 infrastructure failure.
    - |
      # The role is set here, because the project's variable is the role of the gate.
      export VAULTPROOF_VAULT_ROLE=vaultproof-nightly VAULTPROOF_VAULT_JWT_FILE=$(mktemp)
      printf '%s' "$VAULTPROOF_ID_TOKEN" > "$VAULTPROOF_VAULT_JWT_FILE"
      set --
      [ ! -f vault/target.yaml ] || set -- "$@" --target vault/target.yaml
      [ ! -f vault/accepted.yaml ] || set -- "$@" --accepted vault/accepted.yaml
      [ ! -f vault/baseline.json ] || set -- "$@" --baseline vault/baseline.json
      vaultproof/bin/vaultproof certify --kubeconfig "$VAULT_KUBECONFIG" --namespace vault --cluster-name staging \
        --profile failover --webhook "$WEBHOOK" --prober-image "$PROBER_IMAGE" --artifacts artifacts "$@"
  # A run that was canceled or timed out may not have reverted its fault.
  after_script:
    - |
      if [ "$CI_JOB_STATUS" != success ] && [ -x vaultproof/bin/vaultproof ]; then
        export VAULTPROOF_VAULT_ROLE=vaultproof-nightly VAULTPROOF_VAULT_JWT_FILE=$(mktemp)
        printf '%s' "$VAULTPROOF_ID_TOKEN" > "$VAULTPROOF_VAULT_JWT_FILE"
        vaultproof/bin/vaultproof recover --kubeconfig "$VAULT_KUBECONFIG" --artifacts artifacts
      fi
  artifacts:
    # Upload the report even if the run failed.
    when: always
    expire_in: 30 days
    paths: [artifacts/]
    reports:
      junit: artifacts/*/junit.xml
