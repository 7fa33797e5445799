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
    strategy:
      fail-fast: false
      matrix:
        shard: [core, clients, hosting, operations, installation]
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades and of compatibility need the commit of the previous release.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt --target aarch64-apple-darwin
          rustup default 1.100
      - name: Cache the binaries of the previous release
        uses: actions/cache@v5
        with:
          path: target/tmp/releases
          key: releases-${{ matrix.shard }}-${{ runner.arch }}-${{ hashFiles('tests/external/releases.rs') }}
      - name: Cache the compiled dependencies
        uses: actions/cache@v5
        with:
          # Build scripts run again if the sources of their crates are newer than their output.
          path: |
            ~/.cache/rq-ci
            ~/.cargo/registry
          key: dependencies-1.100-${{ matrix.shard }}-${{ runner.arch }}-${{ hashFiles('Cargo.toml', 'Cargo.lock', '.ci/profile.toml') }}
      # The external tier creates network namespaces, mounts and control groups.
      - name: Run .ci/run as root
        run: |
          git config --global --add safe.directory '*'
          mkdir -p ~/.cache/rq-ci
          sudo env "PATH=$RUNNER_TEMP/bin:$PATH" "HOME=$HOME" RQ_TEST_REQUIRE_ALL=1 .ci/run all ${{ matrix.shard }}
          sudo chown -R "$USER" ~/.cache/rq-ci ~/.cargo/registry
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: logs-${{ matrix.shard }}
          path: target/ci

  # README's two commands, on the other platforms.
  readme:
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal
          rustup default 1.100
      - name: Run a node
        run: |
          command=$(sed -n 's/^\$ \(cargo run .*\)/\1/p' README.md)
          bash -c "exec $command" &
          node=$!
          until curl --silent --fail localhost:4001/readyz; do
            kill -0 "$node"
            sleep 2
          done
          sed -n 's/^\$ \(curl .*\)/\1/p' README.md | bash -e | grep Ada
          kill "$node"
          wait "$node"
      - name: Run the tests
        run: |
          command=$(grep '^cargo test' README.md)
          bash -c "${command/cargo test/cargo test --no-fail-fast}"

  # The programs of the Linux archives have another C library than those of the other jobs.
  musl:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Install Rust and musl
        run: |
          rustup toolchain install 1.100 --profile minimal --target x86_64-unknown-linux-musl
          rustup default 1.100
          sudo apt-get update && sudo apt-get install --yes --no-install-recommends musl-dev
      - name: Run the end-to-end tests on static programs
        run: |
          git config --global --add safe.directory '*'
          sudo env "PATH=$RUNNER_TEMP/bin:$PATH" "HOME=$HOME" .ci/run prerequisites musl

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
