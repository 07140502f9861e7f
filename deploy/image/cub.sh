#!/bin/bash
# The readiness checks that Compose files for Confluent's image run with `cub`.
usage() {
    echo 'usage: cub kafka-ready -b HOST:PORT [-c CLIENT_PROPERTIES] BROKERS TIMEOUT_SECONDS' >&2
    echo '       cub sr-ready HOST PORT TIMEOUT_SECONDS' >&2
    echo '       cub zk-ready CONNECT_STRING TIMEOUT_SECONDS' >&2
    exit 2
}

# wait_for SECONDS CHECK: runs the check until it passes. The check sets $problem, and gets the remaining seconds.
wait_for() {
    [[ $1 =~ ^[0-9]+$ ]] || usage
    local deadline=$((SECONDS + 10#$1))
    until "$2" $((deadline > SECONDS ? deadline - SECONDS : 1)); do
        if [ $SECONDS -ge $deadline ]; then echo "cub: not ready after $1 s: $problem" >&2 && exit 1; fi
        sleep 0.2
    done
}

has_brokers() {
    local output count
    if ! output=$(/bin/busybox timeout "$1" /usr/local/bin/raftsman kafka-cluster list-endpoints --bootstrap-server "$servers" \
        ${config:+--command-config "$config"} 2>&1); then
        problem=${output:-${problem:-no response from $servers}}
        return 1
    fi
    count=$(grep -c ' broker *$' <<<"$output")
    problem="expected $expected brokers, but found $count"
    [ "$count" -ge "$expected" ]
}

has_registry() { problem=$(wget -q -T "$1" -O /dev/null "http://${operands[0]}:${operands[1]}/config" 2>&1); }

check=${1-} servers='' config='' operands=()
shift
while [ $# != 0 ]; do
    case $1 in
        --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
        -b | --bootstrap[-_]*) servers=${2-} ;;
        -c | --config) config=${2-} ;;
        # There is no ZooKeeper, and the client properties name the security protocol.
        -z | --zookeeper[-_]connect | -s | --security[-_]protocol) ;;
        -*) usage ;;
        *) operands+=("$1") && shift && continue ;;
    esac
    shift 2 || usage
done

case $check:${#operands[@]} in
    kafka-ready:2)
        expected=${operands[0]}
        if [ -z "$servers" ] && [ -n "$config" ]; then servers=$(sed -n 's/^ *bootstrap\.servers *= *//p' "$config" | tr -d '\r'); fi
        # With -z in a broker's own container.
        servers=${servers:-${KAFKA_ADVERTISED_LISTENERS%%,*}}
        [[ -n $servers && $expected =~ ^[0-9]+$ ]] || usage
        servers=$(sed -E 's#[A-Za-z0-9_-]+://##g' <<<"$servers")
        wait_for "${operands[1]}" has_brokers
        ;;
    sr-ready:3) wait_for "${operands[2]}" has_registry ;;
    zk-ready:2) echo 'cub: Raftsman does not use ZooKeeper, so there is nothing to wait for' ;;
    *) usage ;;
esac
