#!/usr/bin/env bash
# Starts a node of Apache Kafka with the command line of `raftsman server [FILE | --override KEY=VALUE...]`, so that the same clusters
# can run either. The shell replaces itself with the broker, which therefore has its process id.
# Run it through its link beside the jars of a release, such as target/java/jars/ecosystem/kafka-4.4.0/kafka-node.sh. Every
# `cargo xtask` command that runs Apache Kafka fetches the jars and makes the link.
# KAFKA_HEAP_OPTS and KAFKA_JVM_PERFORMANCE_OPTS are as for Kafka's own script; KAFKA_FORMAT_OPTS are for `kafka-storage.sh format`.
set -euo pipefail
settings=$'process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n'
while [ $# -gt 0 ]; do
    case $1 in
        server) ;;
        --override)
            settings+=$2$'\n'
            shift
            ;;
        -*) echo "kafka-node.sh: unknown argument $1" >&2; exit 2 ;;
        *) properties=$1 settings=$(< "$1") ;;
    esac
    shift
done
data=$(sed -n 's/^log\.dirs=\([^,]*\).*/\1/p' <<< "$settings" | tail -n 1)
mkdir -p "$(dirname "${data:?log.dirs is not set}")"
if [ -z "${properties:-}" ]; then
    properties=$data.properties
    printf %s "$settings" > "$properties"
fi
read -ra tuning <<< "${KAFKA_JVM_PERFORMANCE_OPTS:--server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35}"
read -ra heap <<< "${KAFKA_HEAP_OPTS:--Xmx512m}"
read -ra format <<< "${KAFKA_FORMAT_OPTS:-}"
java=(java "${tuning[@]}" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$(dirname "$0")/*")
[ -f "$data/meta.properties" ] || [[ $settings == *zookeeper.connect=* ]] ||
    "${java[@]}" -Xmx64m kafka.tools.StorageTool format -t 4L6g3nShT-eMCtK--X86sw -c "$properties" "${format[@]}"
exec "${java[@]}" "${heap[@]}" kafka.Kafka "$properties"
