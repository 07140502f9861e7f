#!/bin/sh
# Lays out the files of the container image, for deploy/Dockerfile and for `cargo xtask dist image`.
# usage: assemble.sh RAFTSMAN BUSYBOX FOLDER    Both programs are linked statically. The folder must not exist.
# It takes the root certificates of this system (Debian's ca-certificates).
#
# Testcontainers and compose files replace the command of Kafka's images by a script that sets the advertised address and then
# calls the image's own start script. So this image has the scripts of Apache's, Confluent's and Bitnami's at their paths.
set -eu
umask 022
here=$(dirname "$0")
image=$3
prepare=usr/local/lib/raftsman/raftsman
mkdir "$image"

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
# start PATH COMMAND: a script for one command. It does not start another shell, which would drop some variables.
# Another image may have copied /usr/local/bin alone.
start() {
    script "$1" '#!/bin/sh' "set -- $2 \"\$@\"" "[ -e /$prepare ] || exec /usr/local/bin/raftsman \"\$@\"" ". /$prepare"
}

program "$1" usr/local/bin/raftsman
program "$here/raftsman.sh" $prepare
install -m 644 "$here/variables.sh" "$here/directories.sh" "$image/usr/local/lib/raftsman"
for file in "$here"/../../bin/kafka-*.sh "$here"/../../bin/zookeeper-*.sh; do
    tool=${file##*/}
    tool=${tool%.sh}
    # Confluent's image has the tools without the ending.
    for name in "$tool.sh" "$tool"; do
        for folder in usr/local/bin opt/kafka/bin opt/bitnami/kafka/bin; do
            case $folder:$tool in
                *:kafka-server-start | *:kafka-storage | *:kafka-run-class) start "$folder/$name" "$tool" ;;
                usr/*) link raftsman "$folder/$name" ;;
                *) link /usr/local/bin/raftsman "$folder/$name" ;;
            esac
        done
    done
done

program "$2" bin/busybox
for applet in sh awk basename cat chmod chown cp cut date dirname echo env grep head hostname id ln ls mkdir nsenter rm sed sleep \
    stat tr true; do
    link busybox "bin/$applet"
done
link /bin/busybox usr/bin/env
script bin/bash '#!/bin/busybox sh' 'exec /bin/busybox sh "$@"'

# The authorities that a bucket's certificate is checked against.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$image/etc/ssl/certs/ca-certificates.crt"

for name in entrypoint.sh opt/bitnami/scripts/kafka/entrypoint.sh __cacert_entrypoint.sh; do
    program "$here/entrypoint.sh" $name
done
for name in etc/kafka/docker/run etc/confluent/docker/run etc/confluent/docker/launch opt/bitnami/scripts/kafka/run.sh run.sh; do
    start $name server
done
# These prepare a start in the other images. Here the start itself does that.
for name in etc/confluent/docker/bash-config etc/confluent/docker/configure etc/confluent/docker/ensure \
    opt/bitnami/scripts/kafka/setup.sh; do
    script $name '#!/bin/sh'
done

# Any user id may write here, as in Kafka's images and on OpenShift.
for name in var/lib/raftsman tmp etc/kafka/secrets opt/bitnami/kafka/config usr/sbin run; do
    mkdir -p "$image/$name"
    chmod 1777 "$image/$name"
done
printf 'root:x:0:0::/root:/bin/sh\nappuser:x:1000:1000::/tmp:/bin/sh\n' >"$image/etc/passwd"
printf 'root:x:0:\nappuser:x:1000:\n' >"$image/etc/group"
