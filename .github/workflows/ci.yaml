name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        recipe: [ci, test-arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      CARGO_INCREMENTAL: "0"
      LBSTACK_CACHE: /home/runner/.cache/lbstack
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: sudo --preserve-env env "PATH=$PATH" make runner-disk
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          key: ${{ matrix.recipe }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', 'tests/e2e/tools/**') }}
          path: |
            ~/.cache/lbstack
            ~/.cargo/registry
            target/debug
            target/*-linux-gnu/release
            target/release
      # The lab needs root for its network namespaces.
      - if: matrix.recipe == 'ci'
        run: sudo --preserve-env env "PATH=$PATH" make ci
      - if: matrix.recipe == 'test-arm64'
        run: sudo --preserve-env env "PATH=$PATH" make test-arm64
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.recipe }}
          path: |
            target/steps
            target/lab

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make macos
      # The release workflow packs these binaries.
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          path: target/macos
