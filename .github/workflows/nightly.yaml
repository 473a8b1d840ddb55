# Runs both lists of CI with fresh seeds, in one job for each suite. The output of a job ends with its seed.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - id: list
        run: node --print "'suites=' + JSON.stringify([...new Set([...require('./.ci/usual.ts').usual, ...require('./.ci/full.ts').full].map(suite => suite.name))])" >>"$GITHUB_OUTPUT"

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # .ci/install.sh needs Debian and root. The reference deployment and the test of the image create namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size 4g
    steps:
      - uses: actions/checkout@v7
        with:
          # The previous release is unpacked from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - run: apt-get update -qq && apt-get install -qq -y --no-install-recommends maven
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Tests count up from their first seed, so the seeds of two nights are far apart.
      # The suites of other clients and the public tables are not in the repository.
      - run: .ci/run --without-data --seed "$((GITHUB_RUN_NUMBER * 1009 % 1000000))" "$SUITE"
        env:
          SUITE: ${{ matrix.suite }}
