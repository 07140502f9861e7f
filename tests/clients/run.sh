#!/usr/bin/env bash
# Runs a client library's own tests against a cluster of three nodes. `cargo xtask clients` calls it and judges the results.
# usage: run.sh [--restarts] LIBRARY BINARY OUT [TEST]...    Without tests: all. Results are in OUT/results.tsv: test, result, reason.
# With --restarts one node after another is stopped and started again while the tests run; OUT/restarts.log has a line for each.
# RAFTSMAN_CLIENTS_NODE is a program that is tested instead of BINARY, with the same command line (see tests/ecosystem/kafka-node.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cache=${CARGO_TARGET_DIR:-$here/../../target}/clients
kafka=4.3.0
restarts=
[ "$1" != --restarts ] || { restarts=$1; shift; }
library=$1 binary=$(realpath "$2") out=$(realpath -m "$3")
shift 3

# checkout OWNER/NAME COMMIT: the library's sources with their tests, which its packages lack. RAFTSMAN_CLIENT_SOURCES is a folder
# with copies of the repositories (OWNER/NAME), for machines that do not reach theirs.
checkout() {
    sources=$cache/$library-${2:0:8}
    [ -e "$sources/.complete" ] && return
    rm -rf "$sources"
    git init --quiet "$sources"
    local from=${RAFTSMAN_CLIENT_SOURCES:-https://github.com}/$1
    git -C "$sources" fetch --quiet --depth 1 "$from" "$2" \
        || { echo "cannot fetch $from: set RAFTSMAN_CLIENT_SOURCES to a folder that has a copy as $1" >&2; exit 2; }
    git -C "$sources" checkout --quiet FETCH_HEAD
    "prepare_$library"
    touch "$sources/.complete"
}

python_packages() {
    python3 -m venv "$sources/venv"
    "$sources/venv/bin/pip" install --quiet --disable-pip-version-check "$@"
}

prepare_kafka-python() {
    python_packages lz4==4.4.5 py==1.11.0 pytest==9.2.0 pytest-mock==3.17.0 pytest-timeout==2.4.0 python-snappy==0.7.3 xxhash==4.1.0 \
        zstandard==0.25.0
}

prepare_aiokafka() {
    python_packages aiokafka==0.14.0 cramjam==2.16.1 docker==7.2.0 pytest==9.2.0 pytest-asyncio==1.5.0 pytest-mock==3.17.0
    # The package has compiled parts, which the sources lack.
    rm -r "$sources/aiokafka"
}

prepare_librdkafka() {
    # While nodes restart, lost connections are no fault, and topics need several replicas.
    sed -i -e '/^test_error_cb(/a\        if (getenv("RESTARTS") && (err == RD_KAFKA_RESP_ERR__TRANSPORT || err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)) return;' \
        -e '/^void test_create_topic(/,/{$/s/{$/{ if (getenv("RESTARTS")) replication_factor = 3;/' "$sources/tests/test.c"
    (cd "$sources" && ./configure --disable-gssapi --disable-optimization && nice make -j2 libs && nice make -j2 -C tests build) > "$cache/librdkafka.log" 2>&1 \
        || { echo "librdkafka does not compile, see $cache/librdkafka.log" >&2; exit 2; }
}

prepare_kafkajs() {
    (cd "$sources" && npm install --silent --ignore-scripts --no-audit --no-fund) > "$cache/kafkajs.log" 2>&1 \
        || { echo "what kafkajs needs cannot be installed, see $cache/kafkajs.log" >&2; exit 2; }
    # The tests know the brokers by these ports.
    sed -i 's/:9095`, `${host}:9098`/:9093`, `${host}:9094`/; s/port: 909[34]/port: 9999/' "$sources/testHelpers/index.js"
    # While nodes restart, the tests create topics with all nodes and with several replicas.
    sed -i 's/brokers: \[`${getHost()}:9092`\]/brokers: plainTextBrokers()/; s/replicas = 1,/replicas = process.env.RESTARTS ? 3 : 1,/' \
        "$sources/testHelpers/index.js"
    cat > "$sources/scripts/addPartitions.sh" <<'SCRIPT'
#!/bin/sh
exec "$RAFTSMAN" kafka-topics --bootstrap-server localhost:9092 --alter --topic "$TOPIC" --partitions "$PARTITIONS"
SCRIPT
}

run_kafka-python() {
    [ $# -gt 0 ] || set -- test/integration
    # The tests want to see an installation of Kafka, also where they do not start it.
    mkdir -p "servers/$kafka/kafka-bin"
    KAFKA_URI=kafka://localhost:9092 KAFKA_VERSION=$kafka PYTHONPATH=$here RESULTS=$out/results.tsv \
        venv/bin/python -m pytest -p pytest_results ${restarts:+-p kafka_python_cluster} --timeout-method=signal --tb=short "$@"
}

run_aiokafka() {
    [ $# -gt 0 ] || set -- tests
    PYTHONPATH=$here RESULTS=$out/results.tsv venv/bin/python -m pytest -p pytest_results -p aiokafka_cluster \
        --docker-image "none_$kafka" --no-pull --tb=short "$@"
}

run_librdkafka() {
    [ $# -gt 0 ] || set -- $(cd tests && ls 0*.c 0*.cpp | cut -c1-4 | sort -u)
    cd tests
    printf 'metadata.broker.list=localhost:9092,localhost:9093,localhost:9094\ntest.topic.random=true\n' > test.conf
    export TEST_KAFKA_VERSION=$kafka BROKERS=localhost:9092 KAFKA_PATH=$out/kafka LD_LIBRARY_PATH=../src:../src-cpp out
    mkdir -p "$KAFKA_PATH"
    ln -sfn "$here/../../bin" "$KAFKA_PATH/bin"
    # A failed test ends the program, so each runs in its own.
    printf '%s\n' "$@" | cut -c1-4 | xargs -P 3 -I {} "$here/librdkafka-test.sh" {}
}

run_kafkajs() {
    # The rest of src needs no broker.
    [ $# -gt 0 ] || set -- src/admin src/broker src/cluster src/consumer src/network src/producer
    # Tests are chosen by their files.
    set -- "${@%%::*}"
    KAFKA_VERSION=2.4 NODE_ENV=test KAFKAJS_DEBUG_PROTOCOL_BUFFERS=1 RESULTS=$out/results.tsv \
        node node_modules/.bin/jest "$@" --ci --forceExit --maxWorkers=2 --reporters="$here/jest-results.js"
}

case $library in
    kafka-python) checkout dpkp/kafka-python 46b2c48ce456b918445c40ef2373ba2239c62ba6 ;;
    aiokafka) checkout aio-libs/aiokafka 672947afe85c91b7d953f0259e69837a711d3246 ;;
    librdkafka) checkout confluentinc/librdkafka 9a94e11452cdeb0a844db44ee5dd01ccbe17d3ab ;;
    kafkajs) checkout tulios/kafkajs c08472878724ce5fc62a9a9aa865255d7e7682a6 ;;
    *) echo "run.sh: no such library: $library" >&2; exit 2 ;;
esac
if [ -z "${RAFTSMAN_CLIENTS_ALONE:-}" ]; then
    # A network with only loopback: the ports are free, and tests that connect elsewhere on purpose reach nothing.
    RAFTSMAN_CLIENTS_ALONE=1 exec unshare --map-root-user --net --pid --fork --kill-child \
        sh -c 'ip link set lo up && exec "$@"' sh "$0" $restarts "$library" "$binary" "$out" "$@"
fi

# start_node ID: its process id is then in nodes[ID]. The settings are those that the libraries run their tests with.
start_node() {
    local port=$((9092 + $1)) partitions=2 setting overrides=()
    [ "$library" != librdkafka ] || partitions=4
    for setting in "node.id=$1" "listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:1$port" \
        "advertised.listeners=PLAINTEXT://localhost:$port" "log.dirs=$out/data-$1" num.partitions=$partitions \
        controller.quorum.voters=0@127.0.0.1:19092,1@127.0.0.1:19093,2@127.0.0.1:19094 default.replication.factor=3 \
        offsets.topic.replication.factor=3 transaction.state.log.replication.factor=3 transaction.state.log.min.isr=2 \
        group.initial.rebalance.delay.ms=0 group.min.session.timeout.ms=1000; do
        overrides+=(--override "$setting")
    done
    "${RAFTSMAN_CLIENTS_NODE:-$binary}" server "${overrides[@]}" >> "$out/node-$1.log" 2>&1 &
    nodes[$1]=$!
}

is_well() { "$binary" health --bootstrap-server "$all" > "$out/health.log" 2>&1; }
has_ended() { ! kill -0 "$1" 2> "$out/kill.log"; }

# await WHAT COMMAND...: repeats the command until it succeeds. After two minutes the run ends.
await() {
    local what=$1
    shift
    for _ in $(seq 600); do
        "$@" && return
        sleep 0.2
    done
    cat "$out"/node-*.log "$out/health.log" >&2
    echo "gave up after waiting two minutes until $what" >&2
    exit 2
}

# Stops a node as a service manager does, starts it again, and returns when the cluster has all its replicas.
restart_node() {
    local began=$SECONDS
    kill "${nodes[$1]}"
    await "node $1 ended" has_ended "${nodes[$1]}"
    wait "${nodes[$1]}" || [ $? = 143 ] || { echo "node $1 did not stop cleanly, see $out" >&2; exit 2; }
    start_node "$1"
    await "the cluster was well after a restart of node $1" is_well
    echo "node $1 was stopped at $began s, and all was well at $SECONDS s" >> "$out/restarts.log"
}

# All processes end with this one, which is the first of its namespace. As such it ignores signals that it has no trap for.
trap 'exit 130' INT TERM
rm -rf "$out"
mkdir -p "$out"
: > "$out/results.tsv"
all=localhost:9092,localhost:9093,localhost:9094
nodes=()
# Some tests want a broker with the id 0.
for id in 0 1 2; do start_node $id; done
await "the cluster was well" is_well
cd "$sources"
# Where nodes restart, the tests have to know all.
export RAFTSMAN=$binary HOSTS=${restarts:+$all}
[ -z "$restarts" ] || export RESTARTS=1
# The results say what failed.
"run_$library" "$@" > "$out/tests.log" 2>&1 &
tests=$!
next=0
while [ -n "$restarts" ] && ! has_ended $tests; do
    restart_node $next
    next=$(((next + 1) % 3))
    # Clients find their leaders and coordinators again, and some tests run undisturbed.
    sleep 5
done
wait $tests || true
# The shell reports each killed process.
exec 2> "$out/kill.log"
kill -KILL "${nodes[@]}" || true
crashed=
for node in "${nodes[@]}"; do
    wait "$node" || [ $? = 137 ] || crashed=yes
done
rm -rf "$out"/data-*
if grep -E -A 10 'panicked at|fatal runtime error|memory allocation of' "$out"/node-*.log || [ -n "$crashed" ]; then
    echo "a node has crashed or ended by itself, see $out"
    exit 2
fi
