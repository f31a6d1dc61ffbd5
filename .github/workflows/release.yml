# A tag creates a draft release. It is unsigned, so that no signing key is stored here. docs/develop/development.md says how to
# sign and publish it.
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
      - uses: actions/checkout@v6
      - run: make container-release CONTAINERS=docker
      - uses: actions/upload-artifact@v7
        with:
          name: kms-pkcs11-${{ runner.arch }}
          path: .build/dist
          include-hidden-files: true
          if-no-files-found: error
  # Only this job can write to the repository, and it runs no build.
  draft:
    if: github.ref_type == 'tag'
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # Each architecture gets its own folder.
      - uses: actions/download-artifact@v8
        with:
          path: dist
      - run: pkcs11-conf/packaging/release-assets "$GITHUB_REF_NAME" assets dist/*
      - run: pkcs11-conf/packaging/release-notes "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME" >notes
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file notes assets/*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
