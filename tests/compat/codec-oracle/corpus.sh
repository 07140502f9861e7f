#!/bin/sh
# Fetches Kafka's classes through Maven, lets them write a corpus of every message and version, and prints its path last.
# crates/protocol/tests/codec/corpus.rs decodes and encodes each of its lines. Needs java, javac and mvn.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
work="${CARGO_TARGET_DIR:-$root/target}/codec-oracle"
# 3.9.1 is the last release that knows every version down to 0.
releases="3.9.1 4.3.1 4.4.0"

# Maven starts once for each jar, and most of its time goes into that.
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
fetch() { # <artifact> <directory>
    name=$(echo "$1" | cut -d: -f2)-$(echo "$1" | cut -d: -f3).jar
    [ -s "$2/$name" ] || mvn -q -B -Dstyle.color=never dependency:copy -Dartifact="$1" -DoutputDirectory="$2"
}

messages=$(sed -n 's/^\(request\|response\|data\) \([A-Za-z]*\) .*/\2/p' "$root"/crates/protocol/schema/*.txt)
mkdir -p "$work"
: > "$work/corpus.txt"
for release in $releases; do
    jars="$work/$release/jars"
    classes="$work/$release/classes"
    mkdir -p "$jars" "$classes"
    case $release in
    # Its share groups were a preview in another shape.
    3.*) artifacts="clients group-coordinator" wanted=$(echo "$messages" | grep -v Share) ;;
    *) artifacts="clients metadata group-coordinator transaction-coordinator share-coordinator" wanted=$messages ;;
    esac
    for artifact in $artifacts; do
        fetch "org.apache.kafka:kafka-$artifact:$release" "$jars"
    done
    fetch "org.slf4j:slf4j-api:2.0.17" "$jars"
    javac -J-XX:TieredStopAtLevel=1 -nowarn -cp "$jars/*" -d "$classes" "$here/Corpus.java"
    # shellcheck disable=SC2086 # the names are words
    java -XX:TieredStopAtLevel=1 -Dslf4j.internal.verbosity=ERROR -cp "$classes:$jars/*" Corpus "$work/$release.txt" $wanted
    cat "$work/$release.txt" >> "$work/corpus.txt"
    echo "Kafka $release wrote $(wc -l < "$work/$release.txt") bodies"
done

echo "$work/corpus.txt"
