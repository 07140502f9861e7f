#!/bin/sh
# Runs a program of the image if there is one of that name, like `sh` or `kafka-topics`, else a command of Raftsman.
# shellcheck source=/dev/null
. /usr/local/lib/raftsman/variables.sh
keep_variables_with_dashes
if command -v "$1" >/dev/null 2>&1; then exec "$@"; fi
exec /usr/local/bin/raftsman "$@"
