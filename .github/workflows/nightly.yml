# Runs the randomized suites with new seeds. Each job prints its seed, which `cargo xtask soak --seed` repeats.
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
          rustup toolchain install 1.95 --profile minimal
          rustup default 1.95
      - name: Run the suite
        run: cargo xtask soak ${{ matrix.suite }}

  file-systems:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The applications are installed from the packages of Debian 12, and mounts need privileges.
    container:
      image: rust:1.95-bookworm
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
