# Include this file in .gitlab-ci.yml, and add a schedule. It tests the failover of your own Vault, however it was
# installed. The faults cause downtime for its clients. It requires a runner that can reach the API server, and:
# - VAULT_KUBECONFIG (type File): a kubeconfig with one context, and the roles in deploy/access/{base,load,failover}.yaml.
# - On GKE, where a service account's token lasts at most 48 hours, these instead of VAULT_KUBECONFIG: GKE_CLUSTER
#   (projects/P/locations/L/clusters/C), and GOOGLE_APPLICATION_CREDENTIALS (type File) for an account with those roles
#   and roles/container.clusterViewer. The job uses the DNS endpoint (dns_endpoint in deploy/terraform/gke).
# - VAULTPROOF_VAULT_AUTH: the mount of the role below, vaultproof-jwt (default jwt).
# - VAULTPROOF_REPOSITORY: the Git URL of your copy of vaultproof. VAULTPROOF_REF optionally selects its branch or tag.
# - WEBHOOK (masked), optional: the URL that receives the result, such as a Slack incoming webhook.
# - PROBER_IMAGE: a prober image, only if Vault's image has no shell.
# - vault/target.yaml, vault/accepted.yaml and vault/baseline.json, if you have them.
# - This role in Vault, with the policy in suites/docs/ci.md. Protect the branch: its jobs can log in.
#
#   vault auth enable -path=vaultproof-jwt jwt &&
#     vault write auth/vaultproof-jwt/config oidc_discovery_url=https://gitlab.com
#   vault write auth/vaultproof-jwt/role/vaultproof-nightly role_type=jwt user_claim=sub bound_audiences=vaultproof \
#     bound_subject=project_path:GROUP/PROJECT:ref_type:branch:ref:main token_policies=vaultproof-nightly token_ttl=1h
vault-nightly:
  stage: test
  image: golang:1.27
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
    - |
      if [ -n "$GKE_CLUSTER" ]; then
        curl -fsSL https://packages.cloud.google.com/apt/doc/apt-key.gpg | gpg --dearmor -o /usr/share/keyrings/cloud.google.gpg
        echo "deb [signed-by=/usr/share/keyrings/cloud.google.gpg] https://packages.cloud.google.com/apt cloud-sdk main" > /etc/apt/sources.list.d/google-cloud-sdk.list
        apt-get update -qq && apt-get install -qq google-cloud-cli google-cloud-cli-gke-gcloud-auth-plugin
        gcloud auth login --cred-file="$GOOGLE_APPLICATION_CREDENTIALS"
        export KUBECONFIG="$PWD/kubeconfig" VAULT_KUBECONFIG="$PWD/kubeconfig"
        gcloud container clusters get-credentials "${GKE_CLUSTER##*/}" --dns-endpoint \
          --project "$(echo "$GKE_CLUSTER" | cut -d/ -f2)" --location "$(echo "$GKE_CLUSTER" | cut -d/ -f4)"
      fi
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
        [ -z "$GKE_CLUSTER" ] || VAULT_KUBECONFIG="$PWD/kubeconfig"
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
