#!/bin/sh
# Lays out the files of the container image, for deploy/Dockerfile and for `cargo xtask dist image`.
# usage: assemble.sh RAFTSMAN BUSYBOX FOLDER    Both programs are linked statically. The folder must not exist.
# It takes this system's bash with its libraries, and its root certificates (Debian's ca-certificates).
#
# Testcontainers and compose files replace the command of Kafka's images by a script that sets the advertised address and then
# calls the image's own start script. So this image has the scripts of Apache's, Confluent's and Bitnami's at their paths.
set -eu
umask 022
here=$(dirname "$0")
image=$3
prepare=usr/local/lib/raftsman/raftsman
mkdir "$image" "$image/usr" "$image/usr/bin"
ln -s usr/bin "$image/bin"

# program SOURCE PATH
program() { install -D -m 755 "$1" "$image/$2"; }
# place PATH: sets $path, and makes its folder.
place() {
    path=$image/$1
    [ -d "${path%/*}" ] || mkdir -p "${path%/*}"
}
# script PATH LINE...
script() {
    place "$1"
    shift
    printf '%s\n' "$@" >"$path"
    chmod 755 "$path"
}
# link TARGET PATH
link() { place "$2" && ln -s "$1" "$path"; }
# start PATH COMMAND: a script for one command. It sources raftsman.sh, which needs the script's name.
# Another image may have copied /usr/local/bin alone.
start() {
    script "$1" '#!/bin/sh' "set -- $2 \"\$@\"" "[ -e /$prepare ] || exec /usr/local/bin/raftsman \"\$@\"" ". /$prepare"
}

program "$1" usr/local/bin/raftsman
program "$here/raftsman.sh" $prepare
install -m 644 "$here/common.sh" "$here/stock.sh" "$here/topics.sh" "$image/usr/local/lib/raftsman"
tools=''
for file in "$here"/../../bin/kafka-*.sh "$here"/../../bin/zookeeper-*.sh; do
    tool=${file##*/}
    tool=${tool%.sh}
    # Confluent's image has the tools without the ending.
    for name in "$tool.sh" "$tool"; do
        case $tool in
            kafka-server-start | kafka-storage | kafka-run-class) start "usr/local/bin/$name" "$tool" ;;
            *) link raftsman "usr/local/bin/$name" ;;
        esac
        tools="$tools /usr/local/bin/$name"
    done
done
for folder in usr/bin opt/kafka/bin opt/bitnami/kafka/bin; do
    mkdir -p "$image/$folder"
    # shellcheck disable=SC2086 # the paths are words
    ln -s $tools "$image/$folder"
done

# As in Confluent's image, sh is bash, so /dev/tcp works in a CMD-SHELL health check.
program /bin/bash usr/bin/bash
for library in $(ldd /bin/bash | grep -o '/[^ ]*'); do program "$library" "$library"; done
program "$2" usr/bin/busybox
for applet in $("$2" --list); do
    case $applet in
        bash | busybox | nohup) ;;
        sh) link bash usr/bin/sh ;;
        nc) program "$here/nc.sh" usr/bin/nc ;;
        env | timeout | xargs) program "$here/launcher.sh" "usr/bin/$applet" ;;
        *) link busybox "usr/bin/$applet" ;;
    esac
done
script usr/bin/nohup '#!/bin/sh' "trap '' HUP" 'exec "$@"'
program "$here/cub.sh" usr/local/bin/cub
# Its name since Confluent Platform 8.
link cub usr/local/bin/ub

# The authorities that a bucket's certificate is checked against.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$image/etc/ssl/certs/ca-certificates.crt"

for name in entrypoint.sh docker-entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh __cacert_entrypoint.sh; do
    program "$here/entrypoint.sh" $name
done
for name in etc/kafka/docker/run etc/kafka/docker/launch etc/confluent/docker/launch opt/bitnami/scripts/kafka/run.sh run.sh \
    usr/bin/start-kafka.sh; do
    start $name server
done
program "$here/confluent-run.sh" etc/confluent/docker/run
# These prepare a start in the other images. Here the start itself does that.
for name in etc/confluent/docker/bash-config etc/confluent/docker/configure etc/confluent/docker/ensure \
    etc/kafka/docker/bash-config etc/kafka/docker/configureDefaults etc/kafka/docker/configure opt/bitnami/scripts/kafka/setup.sh; do
    script $name '#!/bin/sh'
done

# Any user id may write here, as in Kafka's images and on OpenShift.
for name in var/lib/raftsman tmp etc/kafka etc/kafka/secrets home/appuser opt/bitnami/kafka/config usr/sbin run; do
    mkdir -p "$image/$name"
    chmod 1777 "$image/$name"
done
# Without the sticky bit, because fs.protected_regular would keep root from editing a file that is mounted here.
chmod 777 "$image/opt/kafka"
program "$here/install-stock-files.sh" usr/local/bin/install-stock-files
# The stock files have the lines that scripts replace with sed. Those in kraft/ have a static quorum, as in Kafka 3.
config=$image/usr/local/lib/raftsman/config
mkdir -p "$config/kraft"
tr -d '\r' <"$here/server.properties" >"$config/server.properties"
sed 's/=broker,controller/=broker/; s/^node.id=1/node.id=2/; s#,CONTROLLER://:9093##; s/combined/broker/' \
    "$config/server.properties" >"$config/broker.properties"
sed 's/=broker,/=/; s#PLAINTEXT://:9092,##; /^advertised/d; /^inter.broker/d; s/combined/controller/' \
    "$config/server.properties" >"$config/controller.properties"
for name in server broker controller; do
    sed 's/bootstrap.servers=/voters=1@/' "$config/$name.properties" >"$config/kraft/$name.properties"
done
# A bootstrap server does not tell the size of the cluster, which may have only this broker.
printf '%s.replication.factor=1\n' offsets.topic transaction.state.log >>"$config/broker.properties"
for name in producer consumer; do echo bootstrap.servers=localhost:9092 >"$config/$name.properties"; done
# Scripts for Confluent's image name this file. The settings are in the variables.
: >"$image/etc/kafka/kafka.properties"
printf 'root:x:0:0::/root:/bin/sh\nappuser:x:1000:1000::/tmp:/bin/sh\n' >"$image/etc/passwd"
printf 'root:x:0:\nappuser:x:1000:\n' >"$image/etc/group"
