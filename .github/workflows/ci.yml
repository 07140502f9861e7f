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
  RUST_VERSION: "1.100"

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # Some tests read or build earlier releases from the history.
          fetch-depth: 0
      - uses: ./.github/actions/prepare
        with:
          cache: test
      - run: .ci/in-container .ci/run

  # .ci/run uses another profile, so this job runs the README's commands as a newcomer does.
  trial:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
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
