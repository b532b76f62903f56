name: make
description: Prepares a hosted runner, runs make, and uploads the log and the reports.

inputs:
  arguments:
    description: Targets and settings for make, separated by spaces.
    required: true
  artifact:
    description: Name of the uploaded artifact.
    required: true
  cache:
    description: Go's build cache to restore, plain or race.
    default: plain
  save-cache:
    description: Whether this job saves that cache. Only the job that compiles the most for it may do so.
    default: "false"

runs:
  using: composite
  steps:
    - name: Free disk space for images and caches
      shell: bash
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
    - id: go
      uses: ./.github/actions/go
      with:
        cache: ${{ inputs.cache }}
    # IMAGES=build and the tests with other versions of Vault take their programs from conda-forge.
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
        cache=$(go env GOCACHE)
        sudo env "PATH=$PATH" "GOCACHE=$cache" CI=true make "${arguments[@]}" 2>&1 | tee "$RUNNER_TEMP/make.log"
        sudo chown -R "$USER" "$cache"
    # A saved cache cannot be changed, so a job that failed early must not save it. All branches can restore main's.
    - if: inputs.save-cache == 'true' && github.ref == 'refs/heads/main' && steps.go.outputs.cache-hit != 'true'
      uses: actions/cache/save@v6
      with:
        path: ~/.cache/go-build
        key: ${{ steps.go.outputs.cache-key }}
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
