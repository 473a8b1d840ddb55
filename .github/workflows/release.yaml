# Builds the files of a release for a tag, and keeps them as an artifact of the run. It publishes nothing: see docs/internals/RELEASING.md.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    # This runner has buildah and Helm.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm run release
      - uses: actions/upload-artifact@v7
        with:
          name: bayou-${{ github.ref_name }}
          path: release/
          if-no-files-found: error
          compression-level: 0
