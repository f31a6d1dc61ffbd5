name: Slow tests
on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [unit, kmsctl, backends, module, clients, sites, fleet, debian13, debian-testing, old-openssl, platforms, dsm, nginx, delivery, console, kmsd, openssl4]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3.1-bookworm
      # The tests create namespaces and mounts, and listen on ::1.
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends make
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
      - run: make test-all SHARD=${{ matrix.shard }}
  packaging:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: swift:6.3.1-bookworm
      options: --init --privileged --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends make
      - uses: actions/checkout@v6
        with:
          # The tests build the packages of the last release from its commit.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
      - run: make packaging-tests
