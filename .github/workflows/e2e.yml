# Runs every end-to-end test that `make smoke` does not, each with its own runner and kind cluster.
name: e2e

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  e2e:
    strategy:
      fail-fast: false
      matrix:
        # The same as E2E_NAMES in the Makefile; a unit test compares them.
        name:
          - plain
          - foreign
          - reports
          - upgrade-check
          - rehearse
          - gateway
          - sabotage
          - takeover
          - upgrade
          - restarts
          - install
          - deploy
          - own-cluster
          - shapes
          - oracle
          - audit
          - manifests
          - examples
          - pull
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # takeover builds an earlier commit, and install clones the repository
          persist-credentials: false
      - uses: ./.github/actions/make
        with:
          arguments: e2e NAME=${{ matrix.name }}
          artifact: e2e-${{ matrix.name }}

  # Pulled images bring kind's network agent and the released Chaos Mesh, and built ones our agent and a later commit.
  # IMAGES=auto would silently test only one of them.
  images:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {images: pull, targets: certify e2e NAME=rehearse}
          - {images: build, targets: certify} # rehearse requires versions of Vault that cannot be compiled
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - uses: ./.github/actions/make
        with:
          arguments: ${{ matrix.targets }} IMAGES=${{ matrix.images }}
          artifact: images-${{ matrix.images }}
