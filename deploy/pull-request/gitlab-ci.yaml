# Include this file, and render the manifests to vault.yaml as an artifact of a job in an earlier stage.
# Set VAULTPROOF_REPOSITORY to the Git URL of the repository that holds this file, and optionally VAULTPROOF_REF.
# vaultproof-failover requires a disposable runner with the shell executor, Docker, Go and make (here, tagged kind).
# If the manifests have an unsealer, pull its image on that runner, or set VP_UNSEAL to "true" to leave it untested.
.vaultproof:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  variables:
    VP_MANIFESTS: vault.yaml
  before_script:
    - git clone --depth 1 ${VAULTPROOF_REF:+"--branch=$VAULTPROOF_REF"} -- "${VAULTPROOF_REPOSITORY:?set it to the Git URL of your copy of vaultproof}" .vaultproof
  artifacts:
    when: always
    expire_in: 14 days
    paths: [vaultproof-report/]

vaultproof-lint:
  extends: .vaultproof
  image: golang:1.27
  script:
    - bash .vaultproof/deploy/pull-request/run.sh lint

vaultproof-failover:
  extends: .vaultproof
  tags: [kind]
  timeout: 2 hours
  resource_group: vaultproof-kind
  script:
    - bash .vaultproof/deploy/pull-request/run.sh certify
  artifacts:
    reports:
      junit: vaultproof-report/*/junit.xml
