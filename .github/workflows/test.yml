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
        target: [.test-unraced, lint, .test-rest, test-long, test-upgrade, test-dart, test-kotlin, .faults]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # In CI a skipped test is a failure. So the tests get Debian's packages, and root
    # with the right to mount file systems and to create network namespaces.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the upgrade test builds earlier releases
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.target }}
      - run: make "$TARGET"
        env:
          TARGET: ${{ matrix.target }}
          NO_SKIPS: "1"
