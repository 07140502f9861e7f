#!/usr/bin/env bash
# Starts a node of Apache Kafka with the command line of `raftsman server --override KEY=VALUE...`, so that the same clusters can run
# either. The shell replaces itself with the broker, which therefore has its process id. KAFKA_HEAP_OPTS is as for Kafka's own script.
# The jars are those of kafka/pom.xml. Every `cargo xtask` command that runs Apache Kafka fetches them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
jars=${CARGO_TARGET_DIR:-$here/../../target}/java/jars/ecosystem/kafka
settings=$'process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n'
while [ $# -gt 0 ]; do
    case $1 in
        server) ;;
        --override)
            settings+=$2$'\n'
            [[ $2 != log.dirs=* ]] || data=${2#*=}
            shift
            ;;
        *) echo "kafka-node.sh: unknown argument $1" >&2; exit 2 ;;
    esac
    shift
done
java=(java -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn
    -cp "$jars/*")
read -ra heap <<< "${KAFKA_HEAP_OPTS:--Xmx512m}"
properties=${data:?log.dirs is not set}.properties
mkdir -p "$(dirname "$data")"
printf %s "$settings" > "$properties"
[ -f "$data/meta.properties" ] || "${java[@]}" -Xmx64m kafka.tools.StorageTool format -t 4L6g3nShT-eMCtK--X86sw -c "$properties"
exec "${java[@]}" "${heap[@]}" kafka.Kafka "$properties"
