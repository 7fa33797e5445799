name: CI

on:
  push:
    branches: [main]
  pull_request:
  # New advisories appear without a commit.
  schedule:
    - cron: "17 4 * * 1"
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from their commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - name: Install Rust
        run: |
          rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt
          rustup default 1.95
      - name: Cache the binaries of earlier releases
        uses: actions/cache@v5
        with:
          path: target/tmp/releases
          key: releases-${{ runner.arch }}-${{ hashFiles('tests/external/releases.rs') }}
      # The external tier creates network namespaces, mounts and control groups.
      - name: Run .ci/run as root
        run: |
          git config --global --add safe.directory '*'
          sudo env "PATH=$RUNNER_TEMP/bin:$PATH" "HOME=$HOME" RQ_TEST_REQUIRE_ALL=1 .ci/run
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs
          path: target/ci

  dependencies:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install cargo-deny
        run: cargo install --locked cargo-deny
      - name: Check advisories, licenses and sources
        run: cargo deny --workspace --locked check
