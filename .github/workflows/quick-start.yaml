# Runs the quick start of the README on each supported system, from the tarball and in a clone.
name: Quick start

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm ci --ignore-scripts && npm pack
      - uses: actions/upload-artifact@v7
        with:
          name: tarball
          path: bayou-*.tgz
          if-no-files-found: error

  run:
    needs: pack
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: tarball
      - run: npm install --global --ignore-scripts ./bayou-*.tgz && bayou --version
      - run: |
          bayou serve &
          curl --fail --silent --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:9644/health/ready
          printf '{"country":"fr","amount":3.5}\n{"country":"de","amount":2}\n{"country":"fr","amount":4}\n' | bayou produce orders
          bayou sql 'SELECT country, sum(amount) AS total FROM orders GROUP BY country ORDER BY country' | grep 'fr,7.5'

  clone:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, macos-15-intel, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    defaults:
      run:
        # On Windows, npm still runs its scripts with cmd.exe.
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm ci
      - run: |
          npm start &
          curl --fail --silent --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:9644/health/ready
          echo '{"country":"fr","amount":3.5}' | node bin/bayou.js produce orders
          node bin/bayou.js sql 'SELECT country, amount FROM orders' | grep 'fr,3.5'
