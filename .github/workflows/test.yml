name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # before a release

permissions:
  contents: read

jobs:
  # Together these jobs are make test-all. make test-series is missing, because its data is not in the repository.
  test:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [test, lint, test-slow, test-long, test-race, test-upgrade, test-dart, .faults]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # In CI a skipped test is a failure. So the tests get Debian's packages, and root
    # with the right to mount file systems and to create network namespaces.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the upgrade test builds earlier releases
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 20 # the oldest that the SDK supports
      - name: Let Git read the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: make "$TARGET"
        env:
          TARGET: ${{ matrix.target }}
          NO_SKIPS: "1"
