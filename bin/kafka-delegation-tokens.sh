#!/bin/sh
# Kafka's tool of this name, by Raftsman.
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/find-raftsman.sh"
exec "$RAFTSMAN" "$(basename -- "$0")" "$@"
