#!/bin/sh
# The `raftsman` of the entrypoint and the start scripts. A command that works on a node's directories gets the settings, the
# directories and the user that Kafka had in the image of Apache, Confluent or Bitnami. docs/image.md has the rules.
# shellcheck shell=dash source=/dev/null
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
if is_from_earlier_image; then
    warn_of_unused_data
    # Kafka's tools were links to the program, so no shell dropped these variables.
    case $0 in */bin/*) export_variables_with_dashes '' /proc/$$/environ ;; esac
    exec $program "$@"
fi
keep_variables_with_dashes
read_bitnamis_files
mounted=''
if [ -z "$file" ]; then find_mounted_file; fi
choose_directories
translate_variables

if comes_from_kafka; then
    refuse_two_values
    # With a file, even an empty one, a listener without a host is advertised under the container's name, as Kafka did.
    # Without variables, Apache's image advertised localhost, which is what the program does without a file.
    if [ -z "$file" ] && [ -n "$(variable PROCESS_ROLES)" ]; then mounted=/dev/null; fi
fi
if [ -n "$mounted" ] && [ "$command" != kafka-storage ]; then set -- "$@" "$mounted"; fi

# Files that root made among Kafka's could not be written by Kafka's user on the way back.
owner=$(owner_of_data)
if [ "$(id -u)" != 0 ]; then
    case " $* " in *" --check "*) ;; *) require_writable ;; esac
elif comes_from_kafka && [ "${owner%:*}" != 0 ]; then
    # Without namespaces `nsenter` only sets the ids, which need not be in /etc/passwd.
    nsenter -S "${owner%:*}" -G "${owner#*:}" true || fail "cannot become the owner of Kafka's data: $(user_line)"
    exec nsenter -S "${owner%:*}" -G "${owner#*:}" -- $program "$@"
fi
case $command in server | kafka-server-start | kafka-run-class) comes_from_kafka || mark_directories ;; esac
exec $program "$@"
