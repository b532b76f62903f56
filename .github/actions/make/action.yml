name: make
description: Prepares a hosted runner, runs make, and uploads the log and the reports.

inputs:
  arguments:
    description: Targets and settings for make, separated by spaces.
    required: true
  artifact:
    description: Name of the uploaded artifact.
    required: true

runs:
  using: composite
  steps:
    - name: Free disk space for images and caches
      shell: bash
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
    - uses: actions/setup-go@v7
      with:
        go-version: "1.26.x"
        cache: false # make runs as root, which has its own caches
    # Released builds from conda-forge save compiling the programs that the tests require.
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    # Some tests build a variant of Vault's image even if the other images are pulled.
    - name: Install debootstrap
      shell: bash
      run: sudo apt-get update -qq && sudo apt-get install -y -qq debootstrap debian-archive-keyring
    # As root, make installs missing packages, raises the inotify limit and can build images.
    - name: Run make
      shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
      run: |
        read -ra arguments <<<"$ARGUMENTS"
        sudo env "PATH=$PATH" CI=true make "${arguments[@]}" 2>&1 | tee "$RUNNER_TEMP/make.log"
    - name: Collect the log and the reports
      if: always()
      shell: bash
      run: |
        sudo mkdir -p artifacts
        sudo cp "$RUNNER_TEMP/make.log" artifacts/
        if sudo test -d bin/own-cluster/artifacts; then sudo mv bin/own-cluster/artifacts artifacts/own-cluster; fi
        sudo chown -R "$USER" artifacts
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: ${{ inputs.artifact }}
        path: artifacts
        retention-days: 14
