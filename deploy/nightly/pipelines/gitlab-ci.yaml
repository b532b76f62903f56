# Include this file in .gitlab-ci.yml. It defines two jobs. Both require VAULTPROOF_REPOSITORY, the
# Git URL of your copy of vaultproof. VAULTPROOF_REF optionally selects its branch or tag.
#
# certify runs the full certification from a scheduled pipeline, on a kind cluster on the runner. It
# requires a runner with the shell executor, Docker, Go and make (here, tagged kind).
#
# gate compares a merge request that changes vault/ with its base. For a new version, it checks and rehearses the
# upgrade of your staging Vault, which keeps running. suites/UPGRADE.md has the setup. It requires:
# - vault/manifests.yaml: the rendered manifests, committed; see VP_MANIFESTS below.
# - VAULT_KUBECONFIG (type File): a kubeconfig with one context, and the roles in
#   deploy/access/{base,upgrade-check,upgrade-rehearse}.yaml.
# - On GKE, where a service account's token lasts at most 48 hours, these instead of VAULT_KUBECONFIG: GKE_CLUSTER
#   (projects/P/locations/L/clusters/C), and GOOGLE_APPLICATION_CREDENTIALS (type File) for an account with those roles
#   and roles/container.clusterViewer. The job uses the DNS endpoint (dns_endpoint in deploy/terraform/gke).
# - VAULTPROOF_VAULT_ROLE: a role of Vault's JWT auth method for this job. VAULTPROOF_VAULT_AUTH is its mount.
# - VAULT_UNSEAL_KEYS (masked): the unseal keys or recovery keys for the copies, separated by commas.
# - VAULTPROOF_FLAGS: optional flags of `vaultproof upgrade gate`, such as --allow-seal-access.
#
# The hardened stack has its token and keys in the key store, so it needs no role and no unseal keys, but:
# - GOOGLE_APPLICATION_CREDENTIALS (type File), if the key store is Google Secret Manager: an
#   account that can read Vault's secrets.
# - vault/baseline.json, optional: the report.json of the run that certified production. The job then also injects
#   faults into staging, with the roles in deploy/nightly/base/rbac.yaml, and fails for any regression. Set
#   PROBER_IMAGE if Vault's image has no shell.
stages: [prove]

.clone: &clone |
  git clone --depth 1 ${VAULTPROOF_REF:+"--branch=$VAULTPROOF_REF"} -- "${VAULTPROOF_REPOSITORY:?set it to the Git URL of your copy of vaultproof}" vaultproof

default:
  interruptible: false

.report:
  artifacts:
    # Upload the report even if the run failed.
    when: always
    expire_in: 90 days
    paths: [artifacts/]
    reports:
      junit: [artifacts/*/junit.xml]

certify:
  extends: .report
  stage: prove
  tags: [kind]
  timeout: 3 hours
  resource_group: vaultproof-kind
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  cache:
    key: vaultproof-baseline
    paths: [baseline/]
    when: on_success
  script:
    - *clone
    - unset VAULTPROOF_VAULT_ROLE # the role of the gate, which the Vault on kind does not have
    - |
      if [ -f baseline/report.json ]; then
        make -C vaultproof certify PROFILE=certify IMAGES=pull TRIALS=8 ARTIFACTS="$PWD/artifacts" ARGS="--baseline $PWD/baseline/report.json"
      else
        make -C vaultproof certify PROFILE=certify IMAGES=pull TRIALS=8 ARTIFACTS="$PWD/artifacts"
      fi
    # Only a certified run reaches this step.
    - mkdir -p baseline
    - cp artifacts/latest/report.json baseline/report.json

gate:
  extends: .report
  stage: prove
  image: golang:1.27
  timeout: 2h 30m
  variables:
    # Without these two, GitLab skips after_script when the job times out.
    RUNNER_SCRIPT_TIMEOUT: 2h15m
    RUNNER_AFTER_SCRIPT_TIMEOUT: 5m
    GIT_DEPTH: "0" # includes the base of the merge request
    # deploy/pull-request/run.sh describes these, and those for accepted findings.
    VP_MANIFESTS: vault/manifests.yaml
    VP_BASE_REF: $CI_MERGE_REQUEST_DIFF_BASE_SHA
    VP_ARTIFACTS: artifacts
    VAULTPROOF_VAULT_AUTH: jwt
  artifacts:
    reports:
      # The other JUnit files repeat the results in this one.
      junit: [artifacts/upgrade-gate.xml]
  id_tokens:
    VAULTPROOF_ID_TOKEN: {aud: vaultproof}
  # Concurrent runs would report each other's faults as Vault failures.
  resource_group: vaultproof-staging
  environment:
    name: staging
    action: verify
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      changes: ["vault/**/*"]
  script:
    - *clone
    - (cd vaultproof && go build -o bin/ ./suites/cmd/vaultproof)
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
    # Exit codes: 0 go, 1 no, 2 cannot tell, 3 infrastructure failure.
    - |
      jwt=$(mktemp)
      printf '%s' "$VAULTPROOF_ID_TOKEN" > "$jwt"
      VAULTPROOF_VAULT_JWT_FILE=$jwt VP_UNSEAL_KEYS=$VAULT_UNSEAL_KEYS bash vaultproof/deploy/pull-request/run.sh gate \
        --kubeconfig "$VAULT_KUBECONFIG" --namespace vault --cluster-name staging $VAULTPROOF_FLAGS
    - |
      if [ -f vault/baseline.json ]; then
        env -u VAULTPROOF_VAULT_ROLE vaultproof/bin/vaultproof certify \
          --kubeconfig "$VAULT_KUBECONFIG" --namespace vault --cluster-name staging \
          --profile cluster --require-promises --trials 8 --prober-image "$PROBER_IMAGE" \
          --baseline vault/baseline.json --artifacts artifacts
      fi
  # A run that was canceled or timed out may not have reverted its fault.
  after_script:
    - |
      if [ "$CI_JOB_STATUS" != success ] && [ -x vaultproof/bin/vaultproof ]; then
        [ -z "$GKE_CLUSTER" ] || VAULT_KUBECONFIG="$PWD/kubeconfig"
        unset VAULTPROOF_VAULT_ROLE
        vaultproof/bin/vaultproof recover --kubeconfig "$VAULT_KUBECONFIG" --artifacts artifacts
      fi
