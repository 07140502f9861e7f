# Publishes a version tag: binaries and packages for Linux and macOS, the image, the chart, the installer, and their sources,
# SBOMs, checksums and provenance. Started by hand, it builds and tries the same files, and publishes nothing.
# The steps are in .ci/release. This workflow passes actionlint, but has not run on GitHub yet.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  # The rust-version of Cargo.toml.
  RUST_VERSION: "1.100"
  REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - if: github.event_name == 'push'
        run: .ci/release check-tag "$GITHUB_REF_NAME"
      - id: names
        run: echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  test:
    needs: tag
    uses: ./.github/workflows/ci.yml

  linux:
    needs: tag
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: x86_64-linux, runner: ubuntu-24.04 }
          - { platform: aarch64-linux, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/in-container .ci/release build-linux
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.platform }}
          path: target/dist/raftsman*
          if-no-files-found: error
          overwrite: true

  macos:
    needs: tag
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: x86_64-macos, runner: macos-15-intel }
          - { platform: aarch64-macos, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
      - run: .ci/release build-macos
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.platform }}
          path: target/release/raftsman
          if-no-files-found: error
          overwrite: true

  collect:
    needs: [tag, linux, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      IMAGE: ${{ needs.tag.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/download-artifact@v8
        with:
          pattern: "*-{linux,macos}"
          path: target/builds
      - run: .ci/in-container .ci/release collect "$IMAGE" "$REPOSITORY_URL" target/builds target/assets
      - uses: actions/upload-artifact@v7
        with:
          name: assets
          path: target/assets
          if-no-files-found: error
          compression-level: 0
          overwrite: true

  try:
    needs: collect
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15-intel, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: assets
          path: target/assets
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/release try target/assets

  publish:
    if: github.event_name == 'push'
    needs: [tag, test, try]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
      artifact-metadata: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ${{ needs.tag.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The other tags decide whether this release is the latest.
          fetch-depth: 0
      - uses: actions/download-artifact@v8
        with:
          name: assets
          path: target/assets
      # The release stays a draft until the image that its chart names exists. A repeated run replaces the draft.
      - name: Upload the files
        run: |
          .ci/release notes "$IMAGE" "$REPOSITORY_URL" >target/notes.md
          case "$(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft)" in
            true) gh release delete "$GITHUB_REF_NAME" --yes ;;
            false) echo "$GITHUB_REF_NAME is published, and is never replaced. Release a new version." >&2; exit 1 ;;
          esac
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" --notes-file target/notes.md target/assets/*
      - name: Push the image
        id: image
        run: |
          docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          digest=$(.ci/release push-image "$IMAGE" target/assets)
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
      # Most of GitHub's plans offer attestations for public repositories only.
      - name: Attest the provenance of the files
        if: ${{ !github.event.repository.private }}
        uses: actions/attest@v4
        with:
          subject-checksums: target/assets/SHA256SUMS
      - name: Attest the provenance of the image
        if: ${{ !github.event.repository.private }}
        uses: actions/attest@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false --latest="$(.ci/release is-latest)"

  # CONTRIBUTING.md says how to enable the next two jobs.
  pypi:
    if: vars.PUBLISH_TO_PYPI == 'true'
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: assets
          path: assets
      - run: mkdir dist && mv assets/*.whl dist
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          skip-existing: true

  npm:
    if: vars.PUBLISH_TO_NPM == 'true'
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/download-artifact@v8
        with:
          name: assets
          path: target/assets
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - run: .ci/release publish-npm "$REPOSITORY_URL" target/assets
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
          NPM_CONFIG_PROVENANCE: ${{ !github.event.repository.private }}
