name: vaultproof manifests
description: Lints rendered Vault manifests, and tests their failover on a kind cluster on the runner.

inputs:
  manifests:
    description: File or directory with the rendered manifests.
    required: true
  base:
    description: Rendered manifests of the target branch. Adds the static upgrade checks.
    default: ""
  accepted:
    description: File with accepted findings.
    default: ""
  profile:
    description: Profile to run on kind, or "none" to only lint.
    default: failover
  require-promises:
    description: Whether the run must verify all four promises.
    default: "false"
  unseal:
    description: >-
      Whether vaultproof unseals restarted pods instead of testing the unsealer in the manifests. Otherwise, an unsealer
      that cannot run on kind makes the result inconclusive.
    default: "false"
  artifact:
    description: Name of the uploaded artifact.
    default: vaultproof-report

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27.x"
        cache: false
    - name: Lint
      id: lint
      shell: bash
      env:
        VP_MANIFESTS: ${{ inputs.manifests }}
        VP_BASE: ${{ inputs.base }}
        VP_ACCEPTED: ${{ inputs.accepted }}
        VP_ARTIFACTS: ${{ runner.temp }}/vaultproof-report
        VP_FORMAT: github
      run: bash "$GITHUB_ACTION_PATH/../../../deploy/pull-request/run.sh" lint
    # Lint findings fail the job, but do not prevent the verdict.
    - name: Run Vault on kind
      if: ${{ !cancelled() && inputs.profile != 'none' }}
      shell: bash
      env:
        VP_MANIFESTS: ${{ inputs.manifests }}
        VP_ACCEPTED: ${{ inputs.accepted }}
        VP_PROFILE: ${{ inputs.profile }}
        VP_REQUIRE_PROMISES: ${{ inputs.require-promises }}
        VP_UNSEAL: ${{ inputs.unseal }}
        VP_ARTIFACTS: ${{ runner.temp }}/vaultproof-report
      run: |
        trap 'sudo chown -R "$USER" "$VP_ARTIFACTS"' EXIT
        sudo --preserve-env=VP_MANIFESTS,VP_ACCEPTED,VP_PROFILE,VP_REQUIRE_PROMISES,VP_UNSEAL,VP_ARTIFACTS env "PATH=$PATH" CI=true \
          bash "$GITHUB_ACTION_PATH/../../../deploy/pull-request/run.sh" certify
    - name: Write the job summary
      if: always()
      shell: bash
      run: |
        summary=$RUNNER_TEMP/vaultproof-report/summary.md
        if [ -f "$summary" ]; then cat "$summary" >>"$GITHUB_STEP_SUMMARY"; fi
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: ${{ inputs.artifact }}
        path: ${{ runner.temp }}/vaultproof-report
        retention-days: 14
