#!/bin/sh
# Prints the third-party notices for the packages and the image: the license files of every crate that is linked into raftsman.
# A shell script, because deploy/Dockerfile does not build xtask.
set -eu
export LC_ALL=C
cd "$(dirname "$0")/../.."
seen=$(mktemp -d)
trap 'rm -r "$seen"' EXIT

# Also unpacks the sources of these crates.
crates=$(cargo tree --quiet --locked --color never --package raftsman-cli --edges normal,no-proc-macro --prefix none --format '{p} {l}')

cat <<'END'
Third-party software in Raftsman

The raftsman binary contains the Rust standard library (MIT OR Apache-2.0) and the crates below, unmodified. The source
code of each crate is available at the address below its name.

Statically linked builds also contain the GNU C Library (LGPL-2.1-or-later, https://www.gnu.org/software/libc/).
To use another version of that library, build Raftsman from source.

The container image also contains BusyBox (GPL-2.0-only, https://busybox.net/) and Mozilla's CA certificates (MPL-2.0),
from the packages busybox-static and ca-certificates of the distribution that it was built on.
END

# show TITLE FILE: prints a license text, or refers to an identical one above.
show() {
    digest=$(sha256sum <"$2")
    if [ -e "$seen/$digest" ]; then
        printf '\n--- %s: identical to %s\n' "$1" "$(cat "$seen/$digest")"
    else
        echo "$1" >"$seen/$digest"
        printf '\n--- %s\n\n' "$1"
        cat "$2"
    fi
}

for name in LGPL-2.1 GPL-2; do
    [ ! -f "/usr/share/common-licenses/$name" ] || show "$name" "/usr/share/common-licenses/$name"
done

printf '%s\n' "$crates" | sed '/^raftsman-/d; s/ (\*)$//; s/ v/ /' | sort -u | while read -r name version license; do
    printf '\n=== %s %s (%s)\nhttps://crates.io/crates/%s/%s\n' "$name" "$version" "$license" "$name" "$version"
    set -- "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$name-$version"
    [ -d "$1" ] || { echo "notices.sh: the sources of $name $version are not in Cargo's registry" >&2; exit 1; }
    sed -n '/^authors = \[$/,/^]/p; /^authors = \[".*]$/p' "$1/Cargo.toml"
    # Subdirectories have the licenses of bundled code, such as zstd and lz4.
    for file in "$1"/[Ll][Ii][Cc][Ee][Nn]* "$1"/COPY* "$1"/NOTICE* "$1"/*/LICEN* "$1"/*/*/LICEN* "$1"/src/*/*/LICEN*; do
        [ ! -f "$file" ] || show "$name-$version${file#"$1"}" "$file"
    done
done
