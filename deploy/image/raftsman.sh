#!/bin/busybox sh
# The `raftsman` of the entrypoint and the start scripts. A command that works on a node's directories gets the settings, the
# directories and the user that Kafka had in the image of Apache, Confluent or Bitnami. `raftsman image plan` applies the rules
# of docs/image.md, and this script carries out the steps that it prints.
# shellcheck shell=dash source=/dev/null
# Unlike BusyBox, bash cannot unset a variable with a dash in its name, and would pass it on to the node.
# shellcheck disable=SC3028
if [ -n "${BASH_VERSION-}" ]; then
    unset BASH_VERSION
    exec /bin/busybox sh -c '. /usr/local/lib/raftsman/raftsman' "$0" "$@"
fi
set -e
program=/usr/local/bin/raftsman
command=${1-}
case $command in
    --log-level) command=${3-} ;;
    --log-level=*) command=${2-} ;;
esac
case "$command: $* " in
    *" --help "* | *" -h "*) exec $program "$@" ;;
    server:* | takeover:* | kafka-server-start:* | kafka-storage:*" format "* | kafka-run-class:*" kafka.Kafka "*) ;;
    *) exec $program "$@" ;;
esac

. /usr/local/lib/raftsman/common.sh
. /usr/local/lib/raftsman/stock.sh
. /usr/local/lib/raftsman/topics.sh

# The steps, which crates/cli/src/image/step.rs describes.
# An earlier run as another user may have left the same file.
write_file() { printf %s "$2" >"$1" || [ "$(cat "$1")" = "$(printf %s "$2")" ] || fail "cannot write $1: remove it, or make it writable"; }
write_note() { echo "$2" >"$1" || warn "cannot create $1"; }
# shellcheck disable=SC2174 # nodes may share the parent directories
create_directory() { mkdir -p -m 750 "$1"; }
create_mark() { (create_directory "$1" && : >>"$1/$2") || warn "cannot create $1/$2"; }
create_mark_if_directory() { [ ! -d "$1" ] || create_mark "$@"; }
remove_mark() { rm -f "$1/$2" || warn "cannot remove $1/$2"; }
require_writable() { (create_directory "$1" && : >>"$1/$2") 2>/dev/null || fail "$3"; }
create_topics() { create_topics_when_ready "$@" & }

# kafka-storage does not get the overrides.
store_initial_controllers() {
    KAFKA_CFG_NODE_ID=$2 KAFKA_CFG_LOG_DIRS=$3 KAFKA_CFG_METADATA_LOG_DIR=$4 \
        $program kafka-storage format --initial-controllers "$1" ${5:+--config "$5"} >&2 || fail "cannot apply KAFKA_INITIAL_CONTROLLERS"
}

# Without namespaces `nsenter` only sets the ids, which need not be in /etc/passwd.
as_user=''
switch_user() {
    as_user="nsenter -S $1 -G $2 --"
    $as_user true || fail "$3"
}

# shellcheck disable=SC2086 # $as_user has several words
run() { exec $as_user $program "$@"; }

# As process 1 the node inherits orphans, such as the one that each `timeout` of a health check leaves. The kernel reaps them if
# SIGCHLD is ignored, which BusyBox cannot arrange.
start_node() {
    # shellcheck disable=SC2086 # $as_user has several words
    if [ $$ = 1 ]; then exec /bin/bash -pc 'trap "" CHLD && exec "$@"' raftsman $as_user $program "$@"; fi
    run "$@"
}

start_plan=$(
    # If another shell ran before this one, only the first process still has these variables.
    export_variables_with_dashes DASHED_FIRST_ /proc/1/environ
    export_variables_with_dashes DASHED_SCRIPT_ /proc/$$/environ
    exec $program image plan --script="$0" "$command" -- "$@"
)
eval "$start_plan"
