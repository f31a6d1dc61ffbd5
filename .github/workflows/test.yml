name: Tests
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        system: [native, swiftbuild]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    container:
      image: swift:6.3.1-bookworm
      options: --init
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends make
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make test BUILD_SYSTEM=${{ matrix.system }}
