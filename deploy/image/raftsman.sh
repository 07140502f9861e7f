#!/bin/busybox sh
# The `raftsman` of the entrypoint and the start scripts. A command that works on a node's directories gets the settings, the
# directories and the user that Kafka had in the image of Apache, Confluent or Bitnami. docs/image.md has the rules.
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

case $command in server | kafka-server-start | kafka-run-class) is_start=true ;; *) is_start=false ;; esac

# run COMMAND...: as process 1 the node inherits orphans, such as the one that each `timeout` of a health check leaves. The kernel
# reaps them if SIGCHLD is ignored, which BusyBox cannot arrange.
run() {
    if $is_start && [ $$ = 1 ]; then exec /bin/bash -pc 'trap "" CHLD && exec "$@"' raftsman "$@"; fi
    exec "$@"
}

file='' overrides=''
for word in "$@"; do
    word=${word#--override=}
    word=${word#--config=}
    case $word in
        *=*) overrides=$(printf '%s\n%s' "$overrides" "$word") ;;
        -*) ;;
        */* | *.properties) file=$word ;;
        *) if [ -f "$word" ]; then file=$word; fi ;;
    esac
done

. /usr/local/lib/raftsman/variables.sh
. /usr/local/lib/raftsman/directories.sh
. /usr/local/lib/raftsman/volumes.sh
. /usr/local/lib/raftsman/topics.sh
. /usr/local/lib/raftsman/conventions.sh
. /usr/local/lib/raftsman/stock.sh
if $is_start; then explain_missing_file "$file"; fi
# shellcheck disable=SC2034 # for stock.sh
if is_from_stock; then is_stock=true; else is_stock=false; fi
resolved=$(resolve_file)
for word; do
    case $word in "$file" | "--config=$file") word=${word%"$file"}$resolved ;; esac
    shift && set -- "$@" "$word"
done
file=$resolved
if is_from_earlier_image; then
    refuse_stock_file_for_other_data
    warn_of_unused_data
    warn_of_unused_volume
    keep_advertising_localhost
    # Kafka's tools were links to the program, so no shell dropped these variables.
    case $0 in */bin/*) export_variables_with_dashes '' /proc/$$/environ ;; esac
    run $program "$@"
fi
keep_variables_with_dashes
read_bitnamis_files
mounted=''
if [ -z "$file" ]; then find_mounted_file; fi
translate_conventions
choose_directories
translate_variables
keep_advertising_localhost
if $is_start; then
    refuse_stock_file_for_other_data
    warn_of_unused_volume
    track_anonymous_volume
    if [ -n "${KAFKA_CREATE_TOPICS-}" ]; then create_topics & fi
fi
unset KAFKA_CREATE_TOPICS KAFKA_CREATE_TOPICS_SEPARATOR

if comes_from_kafka; then
    refuse_two_values
    # With a file, even an empty one, a listener without a host is advertised under the container's name, as Kafka did.
    # Without variables, Apache's image advertised localhost, which is what the program does without a file.
    if [ -z "$file" ] && [ -n "$(variable PROCESS_ROLES)" ]; then mounted=/dev/null; fi
fi
if [ -n "$mounted" ] && [ "$command" != kafka-storage ]; then set -- "$@" "$mounted"; fi

if [ "$(id -u)" != 0 ]; then
    case " $* " in *" --check "*) ;; *) require_writable ;; esac
fi
if $is_start; then
    comes_from_kafka || mark_directories
    case " $* " in
        *" --check "*) ;;
        *) update_stock_marks && if ! comes_from_kafka; then store_initial_controllers; fi ;;
    esac
fi
# Files that root made among Kafka's could not be written by Kafka's user on the way back.
owner=$(owner_of_data)
if [ "$(id -u)" = 0 ] && comes_from_kafka && [ "${owner%:*}" != 0 ]; then
    # Without namespaces `nsenter` only sets the ids, which need not be in /etc/passwd.
    nsenter -S "${owner%:*}" -G "${owner#*:}" true || fail "cannot become the owner of Kafka's data: $(user_line)"
    run nsenter -S "${owner%:*}" -G "${owner#*:}" -- $program "$@"
fi
run $program "$@"
