# Runs .ci/run, and for a version tag builds the packages and the image as artifacts. It publishes nothing.
# This workflow passes actionlint, but has not run on GitHub yet.
name: CI

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]

permissions:
  contents: read

env:
  # The rust-version of Cargo.toml.
  RUST_VERSION: "1.95"

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/compat/go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
          init-shell: none
      # The tests install Debian packages, mount loop devices, create network namespaces and start a Docker daemon.
      - name: Run .ci/run as root on Debian
        run: |
          docker run --rm --init --privileged --env CI=true --workdir /src \
            --volume "$PWD:/src" --volume /dev:/dev --volume /tmp --volume /var/lib/docker \
            --volume "$(go env GOROOT):/usr/local/go:ro" \
            --volume "$RUNNER_TEMP/bin/micromamba:/usr/local/bin/micromamba:ro" \
            "rust:$RUST_VERSION-bookworm" bash -ec '
              ln -s /usr/local/go/bin/go /usr/local/bin/go
              git config --global --add safe.directory /src
              rustup component add clippy rustfmt
              .ci/run'

  packages:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Install Rust and BusyBox
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
          sudo apt-get update
          sudo apt-get install --yes busybox-static
      - name: Build and test the packages and the image
        run: cargo xtask dist
      - uses: actions/upload-artifact@v4
        with:
          name: raftsman-${{ github.ref_name }}
          path: target/dist/raftsman*
          if-no-files-found: error
