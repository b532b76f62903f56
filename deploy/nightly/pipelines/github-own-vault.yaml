# Copy to .github/workflows/vaultproof-failover.yaml. Tests the failover of your own Vault every night.
# The faults cause downtime for its clients. It requires a runner that can reach the API server, and:
#   secret KUBECONFIG_FILE   a kubeconfig with one context, and the roles in deploy/access/{base,load,failover}.yaml
#   variable VAULTPROOF_VAULT_AUTH  the mount of the role below: vaultproof-jwt (default jwt)
#   secret WEBHOOK           optional: the URL that receives the result, such as a Slack incoming webhook
#   variable PROBER_IMAGE    a prober image, only if Vault's image has no shell
#   vault/target.yaml        optional: what discovery misses; see `vaultproof describe --write`
#   vault/accepted.yaml      optional: the accepted findings
#
# On GKE, a service account's token lasts at most 48 hours, so set these instead of the kubeconfig:
#   variables GOOGLE_PROVIDER and GOOGLE_ACCOUNT  a workload identity provider, and an account with
#                           roles/container.clusterViewer. deploy/access/base.yaml shows how to bind the roles to it.
#   variable GKE_CLUSTER    projects/P/locations/L/clusters/C. The runner has no fixed address, so it uses the
#                           cluster's DNS endpoint (dns_endpoint in deploy/terraform/gke).
#
# The job logs in to Vault with this role, and the policy in suites/docs/ci.md. Protect the branch: its jobs can log in.
# `gh api repos/OWNER/NAME --jq .id` prints the ID. Vault must be able to reach the issuer's URL.
#
#   vault auth enable -path=vaultproof-jwt jwt &&
#     vault write auth/vaultproof-jwt/config oidc_discovery_url=https://token.actions.githubusercontent.com
#   echo '{"bound_claims": {"repository_id": "REPOSITORY_ID", "ref": "refs/heads/main"}}' |
#     vault write auth/vaultproof-jwt/role/vaultproof-nightly - role_type=jwt user_claim=sub bound_audiences=vaultproof \
#       token_policies=vaultproof-nightly token_ttl=1h
#
# The variable VAULTPROOF_REPOSITORY is required: the OWNER/NAME of your copy of vaultproof. The variable
# VAULTPROOF_REF selects its branch, tag or commit. If it is private, add a token that can read it as the
# secret VAULTPROOF_REPOSITORY_TOKEN.
name: vault

on:
  schedule:
    - cron: "30 1 * * *"
  workflow_dispatch:

permissions:
  contents: read
  id-token: write # for the login to Vault, and for Google Workload Identity Federation

# Concurrent runs would report each other's faults as Vault failures.
concurrency:
  group: vaultproof-own-vault

jobs:
  certify:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    env:
      VAULTPROOF_VAULT_ROLE: vaultproof-nightly
      VAULTPROOF_VAULT_AUTH: ${{ vars.VAULTPROOF_VAULT_AUTH || 'jwt' }}
    steps:
      - uses: actions/checkout@v7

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
          cache: false

      - name: Install vaultproof
        run: |
          make -C vaultproof install PREFIX="$HOME/.local"
          echo "$HOME/.local/bin" >> "$GITHUB_PATH"

      # The last certified run. Caches are immutable, so restore the newest with this prefix.
      - uses: actions/cache/restore@v6
        with:
          path: baseline
          key: vaultproof-own-vault-${{ github.run_id }}
          restore-keys: vaultproof-own-vault-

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

      # GitHub's JWT is valid for only a few minutes, so each step that logs in requests its own.
      - name: Certify Vault
        shell: bash
        env:
          WEBHOOK: ${{ secrets.WEBHOOK }}
          PROBER_IMAGE: ${{ vars.PROBER_IMAGE }}
          VAULTPROOF_VAULT_JWT_FILE: ${{ runner.temp }}/jwt
        run: |
          # This directory is not uploaded, and is deleted when the job ends.
          umask 077
          curl -fsS -H "Authorization: bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" \
            "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=vaultproof" | jq -ej .value > "$VAULTPROOF_VAULT_JWT_FILE"
          [ ! -f vault/target.yaml ] || set -- "$@" --target vault/target.yaml
          [ ! -f vault/accepted.yaml ] || set -- "$@" --accepted vault/accepted.yaml
          [ ! -f baseline/report.json ] || set -- "$@" --baseline baseline/report.json
          # Exit codes: 0 certified, 1 not certified, 2 inconclusive, 3 infrastructure failure.
          exec vaultproof certify --kubeconfig "$RUNNER_TEMP/kubeconfig" --namespace vault --cluster-name staging \
            --profile failover --webhook "$WEBHOOK" --prober-image "$PROBER_IMAGE" --artifacts artifacts "$@"

      # GitHub kills a canceled job after ten seconds, which is too soon to revert some faults.
      - name: Clean up after a canceled run
        if: cancelled()
        shell: bash
        env:
          VAULTPROOF_VAULT_JWT_FILE: ${{ runner.temp }}/jwt
        run: |
          umask 077
          # Most faults can be reverted without a login.
          curl -fsS -H "Authorization: bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" \
            "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=vaultproof" | jq -ej .value > "$VAULTPROOF_VAULT_JWT_FILE" || true
          vaultproof recover --kubeconfig "$RUNNER_TEMP/kubeconfig" --artifacts artifacts

      - name: Save the certified report as the baseline
        run: |
          mkdir -p baseline
          cp artifacts/latest/report.json baseline/report.json

      - uses: actions/cache/save@v6
        with:
          path: baseline
          key: vaultproof-own-vault-${{ github.run_id }}

      - name: Upload the report
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: vaultproof-${{ github.run_id }}
          path: artifacts/
          retention-days: 30
