#!/usr/bin/env bash
# Runs a command in the files of the image as a container would, with its own mounts, processes and network. Needs root.
# usage: run-without-docker.sh FOLDER PROGRAM PROGRAM_PATH USER:GROUP [--volume SOURCE PATH]... [NAME=VALUE...] COMMAND...
# PROGRAM is mounted at PROGRAM_PATH.
set -euo pipefail
if [ $$ != 1 ]; then exec unshare --mount --propagation slave --pid --net --uts --fork --kill-child bash "$0" "$@"; fi
root=$1 program=$2 program_path=$3 user=$4
shift 4
while [ "$1" = --volume ]; do
  mkdir -p "$root$3"
  mount --bind "$2" "$root$3"
  shift 3
done
variables=(PATH=/usr/local/bin:/opt/kafka/bin:/usr/bin:/bin:/usr/sbin KAFKA_LOG_DIRS=/var/lib/raftsman container=oci)
while [[ $1 == *=* ]]; do
  variables+=("$1")
  shift
done
mkdir -p "$root"/{proc,dev}
touch "$root/dev/null" "$root$program_path"
mount -t proc proc "$root/proc"
mount --bind /dev/null "$root/dev/null"
mount --bind "$program" "$root$program_path"
bash "$(dirname "$0")/copy-libraries.sh" "$program" "$root"
ip link set lo up
hostname node
echo '127.0.0.1 localhost node' >"$root/etc/hosts"
exec env -i "${variables[@]}" "$(command -v chroot)" --userspec="$user" "$root" "$@"
