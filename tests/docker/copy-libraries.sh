#!/usr/bin/env bash
# Copies the shared libraries of a program into a root directory. Unlike a release, a debug build is not linked statically.
# usage: copy-libraries.sh PROGRAM ROOT
set -euo pipefail
for library in $(ldd "$1" | grep -o '/[^ ]*'); do
  case $library in
    /lib* | /usr/lib*) install -D "$library" "$2$library" ;;
    # The root has no ld.so.cache, through which the loader finds a compiler's own libraries.
    *) install -D -t "$2/usr/lib" "$library" ;;
  esac
done
