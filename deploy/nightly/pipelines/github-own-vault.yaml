# Copy to .github/workflows/vault.yaml. Tests your own Vault every night, however it was installed.
# The faults cause downtime for its clients; --profile smoke injects none. To use it as a gate, add
# a pull_request trigger and --require-promises. It requires a runner that can reach the API server, and:
#   secret KUBECONFIG_FILE   a kubeconfig with the permissions described in suites/docs/permissions.md
#   secret VAULT_TOKEN       an admin token with the capabilities described there
#   variable PROBER_IMAGE    a prober image, only if Vault's image has no shell
#   vault/target.yaml        the output of `vaultproof describe --write`, with the line `tokenFile: token`
#   vault/accepted.yaml      the accepted findings, or [] if there are none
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

# Concurrent runs would report each other's faults as Vault failures.
concurrency:
  group: vaultproof-own-vault

jobs:
  certify:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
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
          go-version-file: vaultproof/go.mod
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

      - name: Certify Vault
        env:
          KUBECONFIG_FILE: ${{ secrets.KUBECONFIG_FILE }}
          VAULT_TOKEN: ${{ secrets.VAULT_TOKEN }}
          PROBER_IMAGE: ${{ vars.PROBER_IMAGE }}
        run: |
          # This directory is not uploaded, and is deleted when the job ends.
          umask 077
          printf '%s' "$KUBECONFIG_FILE" > "$RUNNER_TEMP/kubeconfig"
          cp -r vault "$RUNNER_TEMP/vault"
          printf '%s' "$VAULT_TOKEN" > "$RUNNER_TEMP/vault/token"
          unset KUBECONFIG_FILE VAULT_TOKEN
          if [ -f baseline/report.json ]; then
            set -- --baseline baseline/report.json
          fi
          # Exit codes: 0 certified, 1 not certified, 2 inconclusive, 3 infrastructure failure.
          exec vaultproof certify --kubeconfig "$RUNNER_TEMP/kubeconfig" --target "$RUNNER_TEMP/vault/target.yaml" \
            --profile any --accepted vault/accepted.yaml --prober-image "$PROBER_IMAGE" --artifacts artifacts "$@"

      # GitHub kills a canceled job after ten seconds, which is too soon to revert some faults.
      - name: Clean up after a canceled run
        if: cancelled()
        run: vaultproof recover --kubeconfig "$RUNNER_TEMP/kubeconfig" --artifacts artifacts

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
