# Publishes a version tag: the packages for x86-64 and ARM64, the image, the chart, their sources and checksums.
# The steps are in .ci/release. This workflow passes actionlint, but has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  # The rust-version of Cargo.toml.
  RUST_VERSION: "1.95"

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  scheduled:
    uses: ./.github/workflows/scheduled.yml

  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/release check-tag "$GITHUB_REF_NAME"
      # The distribution offers the sources of its current packages only, so the installed ones are upgraded.
      - name: Install Rust and the packages that the binaries include
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
          sudo sed -i 's/^Types: deb$/Types: deb deb-src/' /etc/apt/sources.list.d/ubuntu.sources
          sudo apt-get update
          sudo apt-get install --yes busybox-static libc6-dev bash libtinfo6 ca-certificates
          sudo apt-get install --yes --no-install-recommends ubuntu-dev-tools
      - name: Build and test the packages and the image
        run: cargo xtask dist
      - run: .ci/release download-sources target/dist
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: target/dist/raftsman*
          if-no-files-found: error

  publish:
    needs: [test, scheduled, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: ubuntu-*
          path: target/artifacts
      - uses: azure/setup-helm@v4
      - name: Install Rust and name the image
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: .ci/release collect "$IMAGE" target/assets target/artifacts/*
      # The release stays a draft until the image that its chart names exists. A repeated run replaces the draft.
      - name: Upload the files
        run: |
          .ci/release notes "$IMAGE" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >target/notes.md
          if [ "$(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft)" = true ]; then gh release delete "$GITHUB_REF_NAME" --yes; fi
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file target/notes.md target/assets/*
      - name: Push the image
        run: |
          docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          .ci/release push-image "$IMAGE" target/assets
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false
