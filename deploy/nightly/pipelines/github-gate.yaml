# Copy to .github/workflows/vault-gate.yaml. This gate lints a change of Vault's manifests against
# the target branch. For a new version, it checks and rehearses the upgrade of your staging Vault. It then
# certifies that Vault as it runs now. It requires:
#   vault/manifests.yaml    the rendered manifests, committed; see VP_MANIFESTS below
#   secret KUBECONFIG_FILE  a kubeconfig with the permissions in deploy/nightly/base/rbac.yaml, and in
#                           deploy/access/{base,upgrade-check,upgrade-rehearse}.yaml
#   variable GKE_CLUSTER    on GKE, instead: projects/P/locations/L/clusters/C. The runner has no fixed
#                           address, so it uses the DNS endpoint (dns_endpoint in deploy/terraform/gke)
#                           as GOOGLE_ACCOUNT, which needs roles/container.clusterViewer and the
#                           bindings in deploy/nightly/overlays/gate
#   variable PROBER_IMAGE   a prober image, only if Vault's image has no shell
#   variables GOOGLE_PROVIDER and GOOGLE_ACCOUNT, if the key store is Google Secret Manager: a
#                           workload identity provider, and an account that can read Vault's secrets
#   vault/baseline.json     the report.json of the run that certified production; any regression
#                           fails the gate
#
# The variable VAULTPROOF_REPOSITORY is required: the OWNER/NAME of your copy of vaultproof. The variable
# VAULTPROOF_REF selects its branch, tag or commit. If it is private, add a token that can read it as the
# secret VAULTPROOF_REPOSITORY_TOKEN.
name: vault gate

on:
  workflow_dispatch:
  pull_request:
    paths: ["vault/**"]

permissions:
  contents: read
  id-token: write # for Google Workload Identity Federation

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
          go-version-file: vaultproof/go.mod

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

      # deploy/pull-request/README.md describes the variables, such as those for accepted findings.
      - name: Test the change
        env:
          VP_MANIFESTS: vault/manifests.yaml
          VP_BASE_REF: origin/${{ github.base_ref || github.event.repository.default_branch }}
          VP_ARTIFACTS: artifacts
          VP_FORMAT: github
        run: bash vaultproof/deploy/pull-request/run.sh gate --kubeconfig "$RUNNER_TEMP/kubeconfig" --namespace vault

      - name: Certify the running Vault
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
