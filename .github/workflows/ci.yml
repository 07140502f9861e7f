# Runs .ci/run and the trial of the README.
# This workflow passes actionlint, but has not run on GitHub yet.
name: CI

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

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

  # .ci/run uses another profile, so this job runs the README's commands as a newcomer does.
  trial:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
      - run: cargo run -- demo
      - name: Check that the tests reuse that build
        run: |
          cargo test --no-run --message-format=json >target/units.json
          jq --exit-status --slurp 'map(select(.target.kind == ["bin"] and .target.name == "raftsman") | .fresh) == [true]' target/units.json
      - run: cargo test
