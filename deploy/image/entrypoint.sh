#!/bin/sh
# Runs a program of the image if there is one of that name, like `sh` or `kafka-topics`, else a command of Raftsman. A volume that
# is mounted where other images of Kafka keep their data is used.
for folder in /bitnami/kafka /var/lib/kafka/data; do
    if [ -d $folder ] && [ "$KAFKA_LOG_DIRS" = /var/lib/raftsman ]; then export KAFKA_LOG_DIRS=$folder/raftsman; fi
done
if command -v "$1" >/dev/null 2>&1; then exec "$@"; fi
exec /usr/local/bin/raftsman "$@"
