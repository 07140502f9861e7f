#!/bin/sh
# Fetches Kafka's classes through Maven, lets them write a corpus of every message and version, and prints its path last.
# crates/protocol/tests/codec/corpus.rs decodes and encodes each of its lines. Needs java, javac and mvn.
set -eu

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
work="${CARGO_TARGET_DIR:-$root/target}/codec-oracle"
# 3.9.1 is the last release that knows every version down to 0.
releases="3.9.1 4.3.1 4.4.0"

# Fetches jars without their dependencies. Maven starts once for all of them, because starting takes most of its time.
fetch() { # <directory> <group:artifact:version>...
    directory=$1
    shift
    [ "$(cat "$directory/fetched" 2>/dev/null)" != "$*" ] || return 0
    {
        echo '<project><modelVersion>4.0.0</modelVersion><groupId>g</groupId><artifactId>a</artifactId><version>1</version><dependencies>'
        printf '%s\n' "$@" | while IFS=: read -r group name version; do
            echo "<dependency><groupId>$group</groupId><artifactId>$name</artifactId><version>$version</version>"
            echo '<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>'
        done
        echo '</dependencies></project>'
    } > "$directory/pom.xml"
    MAVEN_OPTS=$(cat "$root/tests/.mvn/jvm.config") mvn -q -B -Dstyle.color=never -f "$directory/pom.xml" \
        org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=.
    echo "$*" > "$directory/fetched"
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
    set -- org.slf4j:slf4j-api:2.0.17
    for artifact in $artifacts; do
        set -- "$@" "org.apache.kafka:kafka-$artifact:$release"
    done
    fetch "$jars" "$@"
    javac -J-XX:TieredStopAtLevel=1 -nowarn -cp "$jars/*" -d "$classes" "$here/Corpus.java"
    # shellcheck disable=SC2086 # the names are words
    java -XX:TieredStopAtLevel=1 -Dslf4j.internal.verbosity=ERROR -cp "$classes:$jars/*" Corpus "$work/$release.txt" $wanted
    cat "$work/$release.txt" >> "$work/corpus.txt"
    echo "Kafka $release wrote $(wc -l < "$work/$release.txt") bodies"
done

echo "$work/corpus.txt"
