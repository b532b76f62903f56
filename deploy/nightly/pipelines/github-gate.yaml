# Copy to .github/workflows/vaultproof-gate.yaml. This gate compares a change of Vault's manifests with the target
# branch. For a new version, it checks and rehearses the upgrade of your staging Vault, which keeps running.
# suites/UPGRADE.md has the setup. It requires a runner that can reach the API server, and:
#   vault/manifests.yaml            the rendered manifests, committed; see VP_MANIFESTS below
#   secret KUBECONFIG_FILE          a kubeconfig with one context, and the roles in
#                                   deploy/access/{base,upgrade-check,upgrade-rehearse}.yaml
#   variable VAULTPROOF_VAULT_ROLE  a role of Vault's JWT auth method for this job; VAULTPROOF_VAULT_AUTH is
#                                   its mount (default jwt)
#   secret VAULT_UNSEAL_KEYS        the unseal keys or recovery keys for the copies, separated by commas
#   variable VAULTPROOF_FLAGS       optional flags of `vaultproof upgrade gate`, such as --allow-seal-access
#   variable VAULTPROOF_REPOSITORY  the OWNER/NAME of your copy of vaultproof. VAULTPROOF_REF selects its branch, tag
#                                   or commit. If it is private, add a token that can read it as the secret
#                                   VAULTPROOF_REPOSITORY_TOKEN.
#
# On GKE, a service account's token lasts at most 48 hours, so set these instead of the kubeconfig:
#   variables GOOGLE_PROVIDER and GOOGLE_ACCOUNT  a workload identity provider, and an account with
#                           roles/container.clusterViewer. deploy/access/base.yaml shows how to bind the roles to it.
#   variable GKE_CLUSTER    projects/P/locations/L/clusters/C. The runner has no fixed address, so it uses the
#                           cluster's DNS endpoint (dns_endpoint in deploy/terraform/gke).
#
# The hardened stack has its token and keys in the key store, so it needs no role and no unseal keys, but:
#   variables GOOGLE_PROVIDER and GOOGLE_ACCOUNT, if the key store is Google Secret Manager: the account must be able
#                           to read Vault's secrets, and on GKE needs the bindings in deploy/nightly/overlays/gate
#   vault/baseline.json     optional: the report.json of the run that certified production. The job then also injects
#                           faults into staging, with the roles in deploy/nightly/base/rbac.yaml, and fails for any
#                           regression. Set the variable PROBER_IMAGE if Vault's image has no shell.
name: vault gate

on:
  workflow_dispatch:
  pull_request:
    paths: ["vault/**"]

permissions:
  contents: read
  id-token: write # for the login to Vault, and for Google Workload Identity Federation

# Concurrent runs would report each other's faults as Vault failures.
concurrency:
  group: vaultproof-staging

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    environment: staging
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # includes the target branch

      # With an empty repository, actions/checkout would check out this one.
      - name: Require the repository of vaultproof
        if: vars.VAULTPROOF_REPOSITORY == ''
        run: |
          echo "::error::Set the variable VAULTPROOF_REPOSITORY to the OWNER/NAME of your copy of vaultproof."
          exit 1

      - uses: actions/checkout@v7
        with:
          repository: ${{ vars.VAULTPROOF_REPOSITORY }}
          ref: ${{ vars.VAULTPROOF_REF }}
          token: ${{ secrets.VAULTPROOF_REPOSITORY_TOKEN || github.token }}
          persist-credentials: false
          path: vaultproof

      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"

      - name: Build vaultproof
        working-directory: vaultproof
        run: go build -o bin/ ./suites/cmd/vaultproof

      - uses: google-github-actions/auth@v3
        if: vars.GOOGLE_PROVIDER != ''
        with:
          workload_identity_provider: ${{ vars.GOOGLE_PROVIDER }}
          service_account: ${{ vars.GOOGLE_ACCOUNT }}

      # Without this plugin, the kubeconfig's token expires during the run.
      - uses: google-github-actions/setup-gcloud@v3
        if: vars.GKE_CLUSTER != ''
        with:
          install_components: gke-gcloud-auth-plugin

      - name: Write the kubeconfig
        env:
          KUBECONFIG_FILE: ${{ secrets.KUBECONFIG_FILE }}
          GKE_CLUSTER: ${{ vars.GKE_CLUSTER }}
        run: |
          umask 077
          export KUBECONFIG="$RUNNER_TEMP/kubeconfig"
          if [ -n "$GKE_CLUSTER" ]; then
            gcloud container clusters get-credentials "${GKE_CLUSTER##*/}" --dns-endpoint \
              --project "$(echo "$GKE_CLUSTER" | cut -d/ -f2)" --location "$(echo "$GKE_CLUSTER" | cut -d/ -f4)"
          else
            printf '%s' "$KUBECONFIG_FILE" > "$KUBECONFIG"
          fi

      # GitHub's token is valid for only a few minutes, so this step directly precedes the gate.
      - name: Request a JWT for Vault
        if: vars.VAULTPROOF_VAULT_ROLE != ''
        shell: bash
        run: |
          umask 077
          curl -fsS -H "Authorization: bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" \
            "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=vaultproof" | jq -ej .value > "$RUNNER_TEMP/jwt"

      # deploy/pull-request/run.sh describes the variables.
      - name: Test the change
        env:
          VP_MANIFESTS: vault/manifests.yaml
          VP_BASE_REF: origin/${{ github.base_ref || github.event.repository.default_branch }}
          VP_ARTIFACTS: artifacts
          VP_UNSEAL_KEYS: ${{ secrets.VAULT_UNSEAL_KEYS }}
          VAULTPROOF_VAULT_ROLE: ${{ vars.VAULTPROOF_VAULT_ROLE }}
          VAULTPROOF_VAULT_AUTH: ${{ vars.VAULTPROOF_VAULT_AUTH || 'jwt' }}
          VAULTPROOF_VAULT_JWT_FILE: ${{ runner.temp }}/jwt
          VAULTPROOF_FLAGS: ${{ vars.VAULTPROOF_FLAGS }}
        run: |
          bash vaultproof/deploy/pull-request/run.sh gate \
            --kubeconfig "$RUNNER_TEMP/kubeconfig" --namespace vault --cluster-name staging $VAULTPROOF_FLAGS

      - name: Show the report in the job summary
        if: always() && hashFiles('artifacts/summary.md') != ''
        run: cat artifacts/summary.md >> "$GITHUB_STEP_SUMMARY"

      - name: Certify the hardened stack
        if: hashFiles('vault/baseline.json') != ''
        env:
          PROBER_IMAGE: ${{ vars.PROBER_IMAGE }}
        run: |
          # Exit codes: 0 certified, 1 not certified, 2 inconclusive, 3 infrastructure failure.
          exec vaultproof/bin/vaultproof certify \
            --kubeconfig "$RUNNER_TEMP/kubeconfig" --namespace vault --cluster-name staging \
            --profile cluster --require-promises --trials 8 --prober-image "$PROBER_IMAGE" \
            --baseline vault/baseline.json --artifacts artifacts

      # GitHub kills a canceled job after ten seconds, which is too soon to revert some faults.
      - name: Clean up after a canceled run
        if: cancelled()
        run: vaultproof/bin/vaultproof recover --kubeconfig "$RUNNER_TEMP/kubeconfig" --artifacts artifacts

      - name: Upload the report
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: vaultproof-${{ github.run_id }}
          path: artifacts/
          retention-days: 90
