# Publishes a release for a version tag: static archives of the program. Users push the images to
# their own registry with `vaultproof images push`. The tag must match the version in deploy/images/versions.go.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  # Pinned, so that builds are reproducible.
  GO_VERSION: "1.27.5"

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: Verify that the tag matches the image version
        run: grep -q "OwnVersion *= \"$GITHUB_REF_NAME\"" deploy/images/versions.go

  test:
    needs: version
    uses: ./.github/workflows/test.yml

  publish:
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "${{ env.GO_VERSION }}"}
      - run: make release
      - name: Publish the archives
        run: gh release create "$GITHUB_REF_NAME" dist/*.tar.gz dist/SHA256SUMS --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
