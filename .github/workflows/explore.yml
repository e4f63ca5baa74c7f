# Once a week, looks for bugs that the fixed seeds and the short runs of `verify` miss. A failure blocks no deployment.
# The job's log says how to repeat it.
name: explore
on:
  schedule:
    - cron: "23 3 * * 6"
  workflow_dispatch:
permissions:
  contents: read
defaults:
  run:
    shell: bash

jobs:
  explore:
    strategy:
      fail-fast: false
      matrix:
        target: [explore, sim-faults, fuzz, chaos]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      # `make chaos` creates its own networks. By default, Ubuntu 24.04 allows this only to root.
      - run: sudo sysctl -q kernel.apparmor_restrict_unprivileged_userns=0
      - run: make ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ matrix.target }}
          path: |
            idgen/*/fuzz/artifacts
            target/faults/*.log
          if-no-files-found: ignore
