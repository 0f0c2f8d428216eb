name: Release gate

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call: # The release workflow requires these jobs.

permissions:
  contents: read

jobs:
  release-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 100 # The runner stops a part earlier, so that it can report its results.
    strategy:
      fail-fast: false
      matrix:
        part: [clusters, functions, compatibility, packaging, search]
    # The tests use Debian's packages, create network and mount namespaces, and keep temporary files in /dev/shm.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --shm-size 8g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # The tests build earlier releases.
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 21
      - run: apt-get update -qq && apt-get install -qq -y --no-install-recommends bzip2 iproute2 maven python3-venv
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: make release-check PART=${{ matrix.part }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.part }}
          path: |
            bin/logs
            bin/chaos
            web/test-results
