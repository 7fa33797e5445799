# Runs the suites that take too long for each change. A randomized suite gets a new seed, and prints it
# for `cargo xtask soak --seed`.
name: Nightly

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        suite:
          - schedules
          - crash
          - storage
          - determinism
          - sql
          - answers
          - kill
          - cluster rolling
          - cluster races
          - cluster images
          - cluster histories
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal
          rustup default 1.100
      - name: Run the suite
        run: cargo xtask soak ${{ matrix.suite }}

  address-sanitizer:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal
          rustup default 1.100
      - run: .ci/sanitize

  current-docker:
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
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal
          rustup default 1.100
      - name: Run the Compose scenarios on Debian unstable's Docker
        run: |
          git config --global --add safe.directory '*'
          sudo env "PATH=$RUNNER_TEMP/bin:$PATH:$PWD/target/programs/bin" "HOME=$HOME" RQ_TEST_REQUIRE_ALL=1 RQ_TEST_DOCKER=all \
            sh -c '.ci/prerequisites all && cargo xtask external app::compose::current_docker'

  file-systems:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The applications are installed from the packages of Debian 12, and mounts need privileges.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    strategy:
      fail-fast: false
      matrix:
        suite: ["app::applications --skip pocketbase", "app::posix", "mount::sweep"]
    env:
      RQ_SEED: ${{ github.run_id }}
      RQ_TEST_APPS: all
      RQ_TEST_SWEEP: all
      RQ_TEST_REQUIRE_ALL: 1
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - name: Install the prerequisites
        run: |
          .ci/prerequisites all
          apt-get install --yes --no-install-recommends python3-venv python3-dev php-cli php-sqlite3 php-mbstring php-xml php-intl libacl1-dev
      - name: Run the suite
        run: |
          echo "RQ_SEED=$RQ_SEED"
          cargo xtask external ${{ matrix.suite }}
