name: Prepare
description: Installs what .ci/in-container needs, and caches the builds.

inputs:
  cache:
    description: The name of the cache. Jobs that build with the same profiles share one. A release is built without a cache.
    required: false

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version-file: tests/compat/go/go.mod
        cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
        init-shell: none
    # A runner guarantees only 14 GB of free disk space.
    - shell: bash
      run: |
        echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    # The tests need these kernel modules, which the container cannot load. A release's builds do not.
    - if: inputs.cache != ''
      shell: bash
      run: sudo modprobe --all fuse loop xfs btrfs
    # Only dependencies are cached. A checkout makes Cargo rebuild the workspace anyway, and all caches share 10 GB.
    - if: inputs.cache != ''
      uses: actions/cache@v6
      with:
        key: ${{ inputs.cache }}-${{ runner.arch }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/run') }}
        path: |
          target/registry
          target/*/build/*
          target/bugs/target/*/build/*
          !target/*/build/raftsman*
          !target/bugs/target/*/build/raftsman*
