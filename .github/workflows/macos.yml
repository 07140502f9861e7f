# Runs the README's commands on macOS. A release does not wait for this workflow, but runs the demo with its own binaries.
# This workflow passes actionlint, but has not run on GitHub yet.
name: macOS

on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

env:
  # The rust-version of Cargo.toml.
  RUST_VERSION: "1.100"

jobs:
  trial:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
      - run: cargo run -- demo
      - run: cargo test --no-fail-fast
