#!/usr/bin/env bash
# Compiles and runs Raftsman for other platforms. First run tests/compat/install.sh with `cross`, and for ARM64 with `qemu`.
# usage: cross.sh check-macos | build-arm64 | run-arm64 ARGUMENT...
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
target=${CARGO_TARGET_DIR:-$root/target}
tools=$target/compat/cross/bin
arm64=aarch64-unknown-linux-gnu

cross_cargo() {
  cd "$root"
  CARGO_INCREMENTAL=0 cargo "$@" --locked --keep-going --target-dir "$target/cross"
}

case ${1:-} in
  check-macos)
    # Zig rejects the flags that the cc crate passes to Apple's compiler.
    export CRATE_CC_NO_DEFAULTS=1 ZIG_GLOBAL_CACHE_DIR=$target/cross/zig ZIG_LOCAL_CACHE_DIR=$target/cross/zig
    export CC_aarch64_apple_darwin="zig cc -target aarch64-macos -fno-sanitize=undefined" AR_aarch64_apple_darwin="zig ar"
    PATH=$PATH:$tools RUSTFLAGS="-D warnings" cross_cargo check --all-targets --target aarch64-apple-darwin
    ;;
  build-arm64)
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc CFLAGS_aarch64_unknown_linux_gnu=-O0
    # An emulator is too slow for these without optimization.
    profile=()
    for crate in h2 parking_lot sled tokio; do
      profile+=(--config "profile.dev.package.$crate.opt-level=1")
    done
    cross_cargo build --package raftsman-cli --target "$arm64" "${profile[@]}"
    ;;
  run-arm64)
    # The program starts copies of itself, so the kernel has to hand ARM64 programs to qemu. The rule matches the type and
    # machine in their ELF header, and exists only in the new namespace.
    rule=":arm64:M:16:\x03\x00\xb7\x00::$(command -v qemu-aarch64):"
    # The default processor has pointer authentication, which is slow to emulate.
    export QEMU_LD_PREFIX=/usr/aarch64-linux-gnu QEMU_CPU=neoverse-n1
    # Three emulated nodes can saturate two cores, and then miss the default timeouts.
    export KAFKA_BROKER_HEARTBEAT_INTERVAL_MS=2000 KAFKA_BROKER_SESSION_TIMEOUT_MS=9000 KAFKA_CONTROLLER_QUORUM_FETCH_TIMEOUT_MS=6000
    # shellcheck disable=SC2016
    exec unshare --map-root-user --mount --propagation slave sh -ec '
      mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
      printf %s "$0" >/proc/sys/fs/binfmt_misc/register
      exec "$@"' "$rule" "$target/cross/$arm64/debug/raftsman" "${@:2}"
    ;;
  *)
    echo "cross.sh: unknown command '${1:-}': see its first lines" >&2
    exit 2
    ;;
esac
