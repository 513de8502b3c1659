name: setup
description: Prepares a job in the golang container. make installs all other tools through .ci/programs, as it does in .ci/run.

inputs:
  cache:
    description: The name of the job's build cache. Targets compile different packages, so each has its own.
    required: true

runs:
  using: composite
  steps:
    - name: Let Git read the checkout, which belongs to the runner's user
      shell: bash
      run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
    - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        micromamba-version: 2.9.0-0
        init-shell: none
        generate-run-shell: false
        post-cleanup: none
    - id: go
      name: Find Go's caches
      shell: bash
      run: |
        {
          echo "version=$(go env GOVERSION)"
          echo "builds=$(go env GOCACHE)"
          echo "modules=$(go env GOMODCACHE)/cache/download"
        } >>"$GITHUB_OUTPUT"
    # Dependencies and tools take most of the compile time, so a new cache is saved only when they may have changed.
    - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: |
          ${{ steps.go.outputs.builds }}
          ${{ steps.go.outputs.modules }}
          bin/lint-cache
        key: ${{ inputs.cache }}/${{ steps.go.outputs.version }}/${{ hashFiles('**/go.sum', 'Makefile') }}
        restore-keys: ${{ inputs.cache }}/${{ steps.go.outputs.version }}/
    - name: Reuse builds, but no test results
      shell: bash
      run: go clean -testcache
