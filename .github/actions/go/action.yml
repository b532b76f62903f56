name: go
description: Installs Go and restores its build cache. The action make saves the cache.

inputs:
  cache:
    description: The cache to restore, plain or race. The race detector compiles every package again.
    default: plain

outputs:
  cache-key:
    description: The key of today's cache.
    value: ${{ steps.restore.outputs.cache-primary-key }}
  cache-hit:
    description: Whether a cache with that key exists.
    value: ${{ steps.restore.outputs.cache-hit }}

runs:
  using: composite
  steps:
    - id: go
      uses: actions/setup-go@v7
      with:
        go-version: "1.27.x"
        cache: false # its key is the same for all jobs, so it would keep the cache of the one that ends first
    - id: date
      shell: bash
      run: echo "today=$(date -u +%F)" >>"$GITHUB_OUTPUT"
    # The key changes daily, and with the dependencies and the compiler flags. A new key starts from the newest cache.
    - id: restore
      uses: actions/cache/restore@v6
      with:
        path: ~/.cache/go-build
        key: >-
          go-${{ inputs.cache }}-${{ steps.go.outputs.go-version }}-${{ steps.date.outputs.today }}-${{ hashFiles('go.sum', 'Makefile') }}
        restore-keys: go-${{ inputs.cache }}-${{ steps.go.outputs.go-version }}-
    # Many tests run other programs, whose changes Go does not detect.
    - name: Expire the cached test results
      shell: bash
      run: go clean -testcache
