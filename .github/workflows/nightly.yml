name: nightly

# The tests of a commit use fixed seeds, so that it always gives the same result. These use new ones.
on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: test, cache: .test-unraced }
          - { target: test-kubernetes, cache: .test-rest }
          - { target: test-slow, cache: .test-rest }
          - { target: test-race, cache: test-race }
          - { target: test-faults, cache: .faults }
          - { target: test-model, cache: test-model }
          - { target: test-rollouts, cache: .test-rest }
          - { target: vulncheck, cache: vulncheck }
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: # as in test.yml
      image: golang:1.27-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # the fault search builds earlier releases
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.cache }}
      # A job that is run again keeps its number, and so its seeds. The log shows the command.
      # The race detector changes timing and the socket code, so here the quick and slow tests also run without it.
      - name: Run with this night's seeds
        run: |
          first=$((100000 + GITHUB_RUN_NUMBER * 40))
          slips=$((10001 + GITHUB_RUN_NUMBER * 7 % 9990)) # the fault search has operators' slips only in these seeds
          paths=$((20001 + GITHUB_RUN_NUMBER * 7 % 9990)) # and broken paths only in these
          set -x
          make "$TARGET" RAPID_SEED="${first}0000" SEEDS="$first-$((first + 39)),$slips-$((slips + 6)),$paths-$((paths + 6))" PARALLEL=3 RACE=off
        env:
          TARGET: ${{ matrix.target }}
          NO_SKIPS: "1"
      - name: Keep the output of failed seeds
        if: failure() && matrix.target == 'test-faults'
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: failed-seeds-${{ github.run_attempt }}
          path: |
            bin/faults/*.failed
            bin/faults/**/*.log
