name: Prepare
description: Installs what .ci/in-container needs, and caches the builds.

inputs:
  cache:
    description: The name of the cache. Jobs that build with the same profiles share one.
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v5
      with:
        go-version-file: tests/compat/go/go.mod
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
        init-shell: none
    # A runner guarantees only 14 GB of free disk space, and the container cannot load kernel modules.
    - shell: bash
      run: |
        echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet
        sudo modprobe --all fuse loop xfs btrfs
    # Only dependencies are cached. A checkout makes Cargo rebuild the workspace anyway, and all caches share 10 GB.
    - uses: actions/cache@v4
      with:
        key: ${{ inputs.cache }}-${{ runner.arch }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/run') }}
        path: |
          target/registry
          target/*/.fingerprint
          target/*/build
          target/*/deps/lib*
          target/bugs/target/*/.fingerprint
          target/bugs/target/*/build
          target/bugs/target/*/deps/lib*
          !target/*/deps/libraftsman*
          !target/bugs/target/*/deps/libraftsman*
