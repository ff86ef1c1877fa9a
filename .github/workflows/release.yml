# Builds and checks the files of a release, and attaches them to the run. It publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  # No other workflow packages anything, or compiles for ARM64.
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    env:
      RUSTUP_TOOLCHAIN: "1.100"
      # The package is tried on Debian, whatever the runner has.
      DEBIAN_SUITE: bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" crates/server/Cargo.toml
      - name: Install tools
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target aarch64-unknown-linux-gnu
          sudo apt-get update
          sudo apt-get install -y --no-install-recommends \
            debian-archive-keyring debootstrap libc6-arm64-cross python3-venv qemu-user-static skopeo unzip
      - run: cargo xtask dist
      # debootstrap needs root.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" cargo xtask dist --check
      - uses: actions/upload-artifact@v5
        with:
          name: esker-${{ github.ref_type == 'tag' && github.ref_name || github.sha }}
          path: target/artifacts
          compression-level: 0
          if-no-files-found: error
