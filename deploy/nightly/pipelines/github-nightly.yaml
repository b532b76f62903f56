# Copy to .github/workflows/vaultproof-nightly.yaml. Runs the full certification every night on a kind cluster
# on the runner, and compares it with the last certified run.
#
# The variable VAULTPROOF_REPOSITORY is required: the OWNER/NAME of your copy of vaultproof. The variable
# VAULTPROOF_REF selects its branch, tag or commit. If it is private, add a token that can read it as the
# secret VAULTPROOF_REPOSITORY_TOKEN.
name: vaultproof nightly

on:
  schedule:
    - cron: "30 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: vaultproof-nightly

jobs:
  certify:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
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

      - uses: actions/setup-go@v7
        with:
          go-version: "1.27.x"

      # Caches are immutable, so use a new key each night and restore the newest with this prefix.
      - uses: actions/cache/restore@v6
        with:
          path: baseline
          key: vaultproof-baseline-${{ github.run_id }}
          restore-keys: vaultproof-baseline-

      # A run needs 25 GB and GitHub guarantees 14 GB, so delete unused preinstalled software.
      - name: Free disk space
        run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/share/swift /usr/local/.ghcup /opt/hostedtoolcache/CodeQL
          df -h /

      - name: Certify
        env:
          IMAGES: pull
          TRIALS: "8"
        run: |
          if [ -f baseline/report.json ]; then
            make certify ARGS="--baseline $PWD/baseline/report.json"
          else
            make certify
          fi

      - name: Save the certified report as the baseline
        run: |
          mkdir -p baseline
          cp artifacts/latest/report.json baseline/report.json

      - uses: actions/cache/save@v6
        with:
          path: baseline
          key: vaultproof-baseline-${{ github.run_id }}

      - name: Upload the report
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: vaultproof-${{ github.run_id }}
          path: artifacts/
          retention-days: 30
