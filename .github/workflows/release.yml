# The artifacts are unsigned, so that no signing key is stored here. docs/development.md says how to sign them.
name: Release
on:
  push:
    tags: ['[0-9]*']
  workflow_dispatch:
permissions:
  contents: read
jobs:
  release:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: make container-release CONTAINERS=docker
      - uses: actions/upload-artifact@v4
        with:
          name: kms-pkcs11-${{ runner.arch }}
          path: .build/dist
          include-hidden-files: true
          if-no-files-found: error
