#!/bin/busybox sh
# Runs a program of the image if there is one of that name, like `sh` or `kafka-topics`, else a command of Raftsman.
# shellcheck shell=dash source=/dev/null
. /usr/local/lib/raftsman/variables.sh
# raftsman.sh decides whether they count.
export_variables_with_dashes DASHED_ /proc/$$/environ
# The bare program uses a volume that is mounted where other images of Kafka keep their data.
for folder in /bitnami/kafka /var/lib/kafka/data; do
    if [ -d $folder ] && [ "$KAFKA_LOG_DIRS" = /var/lib/raftsman ]; then
        export KAFKA_LOG_DIRS=$folder/raftsman IMAGE_LOG_DIRS=$folder/raftsman
    fi
done
if [ "$1" != link ] && which -- "$1" >/dev/null; then (
    for name in directories volumes stock; do . /usr/local/lib/raftsman/$name.sh; done
    hide_stock_files_from_older_script "$@"
); fi
# Commands for Strimzi's image have paths relative to /opt/kafka. Changing to it would move a relative data directory.
for path in /opt/kafka/*; do
    name=${path##*/}
    if [ "$PWD" != / ] || [ -e "$name" ] || [ ! -w / ]; then continue; fi
    case " $*" in
        *"mkdir $name"* | *"mkdir -p $name"*) ;;
        *[!/[:alnum:]_.-]"$name"/* | *" ./$name"*) ln -s "$path" / ;;
    esac
done
# The command of Debezium's image.
if [ "$*" = start ] && ! which start >/dev/null; then set -- server; fi
export PATH="/usr/local/lib/raftsman:$PATH"
# BusyBox would prefer its own sh and nc to a name without a path. `link` is also a command of Raftsman.
if [ "$1" != link ] && program=$(which -- "$1"); then shift && exec "$program" "$@"; fi
exec raftsman "$@"
