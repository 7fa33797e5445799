# Builds the archives and packages of a version tag and attaches them to a draft release. CONTRIBUTING.md has the checklist.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  archives:
    needs: ci
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, processor: amd64, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, processor: arm64, target: aarch64-unknown-linux-musl }
          - { runner: macos-15-intel, processor: amd64, target: x86_64-apple-darwin }
          - { runner: macos-15, processor: arm64, target: aarch64-apple-darwin }
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install 1.100 --profile minimal --target ${{ matrix.target }}
          rustup default 1.100
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends lowdown musl-dev
      - if: runner.os == 'macOS'
        run: brew install lowdown
      - run: cargo xtask release --form archive --processor ${{ matrix.processor }}
      - name: Run the demo from the archive
        shell: bash
        run: |
          tar -xzf target/packages/*.tar.gz -C "$RUNNER_TEMP" --strip-components=1
          echo "SELECT 'rides: ' || count(*) FROM rides;" | "$RUNNER_TEMP/bin/rqctl" demo --port 0 | grep 'rides: [1-9]'
      - uses: actions/upload-artifact@v6
        with:
          name: archive-${{ matrix.target }}
          path: target/packages/*.tar.gz

  release:
    needs: archives
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The image takes its system files from the Debian packages of the build machine. The packages are linked with its
    # glibc, so a newer Debian raises the requirement that man/install.md states.
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag, the manifest and the changelog agree
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          grep --fixed-strings --line-regexp "version = \"$version\"" Cargo.toml
          grep --fixed-strings "## $version" man/changelog.md
      - name: Install the packaging tools and the cross compiler
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends rpm lowdown gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          rustup target add aarch64-unknown-linux-gnu
      # The Homebrew formula and the checksums cover these too.
      - uses: actions/download-artifact@v7
        with:
          pattern: archive-*
          merge-multiple: true
          path: target/packages
      - run: cargo xtask release --form deb,rpm,image --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: target/packages

  draft:
    needs: release
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: packages
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/man/changelog.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "rq ${GITHUB_REF_NAME#v}" \
            --notes "Read the [changelog]($changelog) before you upgrade." packages/*
