#!/usr/bin/env bash
# Runs Apache Kafka's own integration tests against processes of a broker. `cargo xtask conformance` calls it and judges the results.
set -euo pipefail
usage() {
    echo "run.sh [--binary PATH | --kafka] [--suite clients|tools|server|core|streams]... [--select CLASS[#METHOD]]... [--skip FILE] [--jobs N] [--seconds N] --out FOLDER"
    exit "$1"
}
here=$(cd "$(dirname "$0")" && pwd)
cache=${CARGO_TARGET_DIR:-$here/../../target}/conformance
binary='' kafka='' skip=/dev/null jobs=1 seconds=240 out='' suites=() selected=()
while [ $# -gt 0 ]; do
    case $1 in
        --binary) binary=$(realpath "$2"); shift ;;
        --kafka) kafka=yes ;;
        --skip) skip=$(realpath "$2"); shift ;;
        --jobs) jobs=$2; shift ;;
        --suite) suites+=("$2"); shift ;;
        --select) selected+=("$2"); shift ;;
        --seconds) seconds=$2; shift ;;
        --out) out=$(realpath -m "$2"); shift ;;
        -h | --help) usage 0 ;;
        *) usage 2 ;;
    esac
    shift
done
[ -n "$out" ] && { [ -n "$kafka" ] || [ -x "$binary" ]; } || usage 2

version=$(sed -n 's|.*<kafka>\(.*\)</kafka>.*|\1|p' "$here/pom.xml")
jars=$cache/jars-$version-$(md5sum < "$here/pom.xml" | cut -c1-8)
if [ ! -d "$jars" ]; then
    echo "fetching Kafka $version and its tests" >&2
    mvn -q -B -f "$here/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
        -DoutputDirectory="$jars.part" >&2
    mv "$jars.part" "$jars"
fi

# Tests and brokers run in a network with only loopback, because some of Kafka's tests connect to other addresses on purpose.
# The nodes of a test end with its JVM, which is the first process of their namespace.
# A disk that another test unmounts must not stay mounted here.
alone=(unshare --map-root-user --net --pid --mount-proc --propagation slave --kill-child)
"${alone[@]}" ip link set lo up || { echo "needs unshare and ip, to run the tests with no network but loopback" >&2; exit 2; }
mkdir -p "$out/tmp" "$out/console"
mapfile -t sources < <(find "$here/src" -name '*.java' | sort)
classes=$jars-classes-$(cat "${sources[@]}" | md5sum | cut -c1-8)
if [ ! -d "$classes" ]; then
    part=$(mktemp -d "$cache/classes.XXXXXX")
    javac -J-XX:TieredStopAtLevel=1 -nowarn -d "$part/run" -cp "$jars/*" "$here"/src/run/conformance/*.java
    javac -J-XX:TieredStopAtLevel=1 -nowarn -d "$part/shim" -cp "$part/run:$jars/*" $(find "$here/src/shim" -name '*.java')
    # Another run may have been quicker.
    mv -T "$part" "$classes" 2>/dev/null || rm -rf "$part"
fi
path=$classes/run:$classes/shim:$jars/*
[ -z "$kafka" ] || path=$classes/run:$jars/*
# The JVMs all have the same process id, so Mockito cannot attach its agent by that.
agent=("$jars"/byte-buddy-agent-*.jar)
options=("-javaagent:${agent[0]}" -XX:-UsePerfData -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote
    -Xmx700m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "-Dlog4j2.configurationFile=$here/log4j2.properties" "-Djava.io.tmpdir=$out/tmp"
    "-Dconformance.binary=$binary" "-Dconformance.skip=$skip" -Dhttp.keepAlive=false)

trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
trap 'exit 130' INT TERM

# run SUITE CLASS: each class runs in its own JVM, because some leave behind state that makes others fail. If a test hangs, the JVM
# ends with code 3, and a new one continues with the next test. Files are in memory, so that no test waits for the flushes of another.
run() {
    local code=3 log=$out/console/$2.log
    trap 'kill -KILL $!; exit 130' TERM
    while [ "$code" = 3 ]; do
        code=0
        "${alone[@]}" sh -c 'ip link set lo up && mount -t tmpfs tmpfs "$0" && cd "$0" && exec "$@"' "$out/tmp" \
            java "${options[@]}" -cp "$path" conformance.Run run "$1" "$seconds" "$out" "$2" >> "$log" 2>&1 &
        wait $! || code=$?
    done
    [ "$code" = 0 ] || printf '%s\t%s\t(class)\tfailed\tthe JVM ended with code %s\t0\t0\n' "$1" "${2%#*}" "$code" >> "$out/results.tsv"
}

# Like run, in the background, as soon as fewer than --jobs classes are running.
start() {
    while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do wait -n; done
    run "$@" &
}

# The classes of a suite that have tests which start a cluster.
classes_of() {
    case $1 in
        clients) set -- kafka-clients-integration-tests common/test/api/Cluster ;;
        tools) set -- kafka-tools common/test/api/Cluster EmbeddedKafkaCluster QuorumTestHarness ;;
        server) set -- kafka-server common/test/api/Cluster ;;
        core) set -- kafka_2.13 common/test/api/Cluster QuorumTestHarness ;;
        streams) set -- kafka-streams-integration-tests EmbeddedKafkaCluster ;;
        *) usage 2 ;;
    esac
    java -cp "$classes/run:$jars/*" conformance.Run list "$jars/$1-$version-test.jar" "${@:2}"
}

[ -f "$out/results.tsv" ] || printf 'suite\tclass\ttest\tresult\treason\tseconds\tnodes\n' > "$out/results.tsv"
for suite in ${suites[@]+"${suites[@]}"}; do
    found=$(classes_of "$suite")
    for class in $found; do
        grep -qxF "$class" "$skip" || start "$suite" "$class"
    done
done
for class in ${selected[@]+"${selected[@]}"}; do
    start selected "$class"
done
wait
