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
case "$*" in *.properties*) . /usr/local/lib/raftsman/stock.sh && provide_stock_files "$@" ;; esac
# The tools and the command of Debezium's image.
case " $*" in *[!/[:alnum:]_.-]/kafka/bin/kafka-*) (
    for name in volumes conventions; do . /usr/local/lib/raftsman/$name.sh; done
    link_debezium_tools
) ;; esac
if [ "$*" = start ] && ! which start >/dev/null; then set -- server; fi
export PATH="/usr/local/lib/raftsman:$PATH"
# BusyBox would prefer its own sh and nc to a name without a path. `link` is also a command of Raftsman.
if [ "$1" != link ] && program=$(which -- "$1"); then shift && exec "$program" "$@"; fi
exec raftsman "$@"
