#!/usr/bin/env bash
# Makes a builder image for deploy/Dockerfile from this machine's compilers and crates, so that no registry is needed, and prints its
# name. Needs a system with dpkg and a static busybox.
set -euo pipefail
cd "$(dirname "$0")/../.."
image=raftsman-test-builder:$({ rustc --version; cat Cargo.lock "$0"; } | sha256sum | cut -c1-12)
if ! docker image inspect "$image" >/dev/null 2>&1; then
  cargo fetch --quiet --locked --target host-tuple
  toolchain=$(rustc --print sysroot)
  crates=${CARGO_HOME:-$HOME/.cargo}
  packages=$(apt-cache depends --recurse --installed --important gcc libc6-dev libc-bin bash busybox-static coreutils dash grep sed | grep '^[a-z]')
  {
    # These are links into /usr, through which dpkg names some files.
    ls -d /bin /lib /lib64 2>/dev/null || true
    printf '%s\n' /tmp /usr/bin/cc /etc/alternatives/cc /etc/ssl/certs/ca-certificates.crt "$toolchain"/bin/{cargo,rustc}
    xargs dpkg-query --listfiles <<<"$packages" 2>/dev/null | grep -E '^/(usr/)?(bin|include|lib)' \
      | sed -E 's,^/(bin|lib),/usr&,' || true
    find "$toolchain"/lib/lib* "$toolchain/lib/rustlib/$(rustc --print host-tuple)" "$crates"/registry/{cache,index}
  } | sort -u | tar --create --no-recursion --ignore-failed-read --files-from - 2>/dev/null \
    | docker import --change "ENV PATH=$toolchain/bin:/usr/bin CARGO_HOME=$crates CARGO_NET_OFFLINE=true" \
      - "$image" >/dev/null
fi
echo "$image"
