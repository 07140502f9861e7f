#!/bin/sh
# /etc/confluent/docker/run. Testcontainers and Compose files append commands to the first two scripts, such as one that adds a
# SCRAM user. A failure does not prevent startup, because the commands may be leftovers that only Confluent's image can run.
for script in /etc/confluent/docker/configure /etc/confluent/docker/ensure; do
    /bin/bash $script || echo "raftsman: $script failed with exit code $?; the node starts anyway" >&2
done
exec /etc/confluent/docker/launch "$@"
