# Runs every end-to-end test in .ci/e2e.yaml with all of its cases, each test with its own runner and kind cluster.
name: e2e

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  table:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      rows: ${{ steps.read.outputs.rows }}
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - uses: actions/setup-go@v7
        with: {go-version: "1.27.x", cache: false} # compiling takes less time than restoring a cache
      - id: read
        run: |
          rows=$(go run ./fixtures/cmd/ci --matrix)
          echo "rows=$rows" >>"$GITHUB_OUTPUT"

  e2e:
    name: ${{ matrix.name }}
    needs: table
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.table.outputs.rows) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.timeout }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # takeover builds an earlier commit, and install clones the repository
          persist-credentials: false
      - if: matrix.name == 'chart'
        uses: actions/checkout@v7
        with:
          repository: hashicorp/vault-helm
          ref: aa1c92e4adddbce9660e536dfe5222a88eda6d52 # v0.34.1
          path: bin/vault-helm
          persist-credentials: false
      - uses: ./.github/actions/make
        with:
          arguments: e2e NAME=${{ matrix.name }} VAULT_CHART=${{ github.workspace }}/bin/vault-helm
          artifact: e2e-${{ matrix.name }}

  # Pulled images bring kind's network agent and the released Chaos Mesh, and built ones our agent and a later commit.
  # IMAGES=auto would silently test only one of them.
  images:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {images: pull, targets: certify e2e NAME=rehearse}
          - {images: build, targets: certify}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - uses: ./.github/actions/make
        with:
          arguments: ${{ matrix.targets }} IMAGES=${{ matrix.images }}
          artifact: images-${{ matrix.images }}

  # The tutorial's Vault has findings, so the action must fail, and must still write its summary.
  manifests-action:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - id: action
        uses: ./.github/actions/manifests
        continue-on-error: true
        with: {manifests: suites/examples/tutorial/vault.yaml, profile: none}
      - env: {OUTCOME: "${{ steps.action.outcome }}"}
        run: test "$OUTCOME" = failure && grep ISO-07 "$RUNNER_TEMP/vaultproof-report/summary.md"
