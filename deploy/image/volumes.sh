# Finds the volume that the user mounted for a node's data, and warns if the data is elsewhere. For raftsman.sh.
# shellcheck shell=dash disable=SC2154 # directories.sh sets $directories

# Prints "KIND SOURCE PATH" for each mount. KIND is `anonymous` for a volume that the engine has named with 64 hexadecimal
# digits, which does not outlive `docker compose down`. Otherwise it is `ro` or `rw`.
mounts() {
    [ -r /proc/self/mountinfo ] || return 0
    awk '$5 != "/" {
        kind = substr($6, 1, 2)
        if ($4 ~ /\/[0-9a-f]{64}\/_data$|\/volumes\/[0-9a-f]{64}$/) kind = "anonymous"
        gsub(/\\040/, " ", $5)
        print kind, $4, $5
    }' /proc/self/mountinfo
}

# mount_of DIRECTORY: sets $kind, $source and $volume to the mount that holds the directory, or would hold it.
mount_of() {
    local path line
    path=$(realpath "$1" 2>/dev/null) || path=$1
    line=$(mounts | awk -v path="$path/" '{ at = substr($0, length($1 $2) + 3) }
        index(path, at "/") == 1 && length(at) >= longest { longest = length(at); line = $0 } END { print line }')
    IFS=' ' read -r kind source volume <<END
$line
END
}

volume_name() { basename "${source%/_data}"; }

# A mount at /tmp is scratch space, or is shared with other containers.
is_on_users_volume() { mount_of "$1" && [ "$kind" = rw ] && [ "$volume" != /tmp ]; }

is_usable() {
    local path="$1"
    while [ ! -e "$path" ]; do path=$(dirname "$path"); done
    is_on_users_volume "$1" && [ -w "$path" ]
}

# The data directories of a new node, in order of preference. Only the volumes that 0.2.0 used outrank the image's own path.
candidates() {
    local place shared
    for place in $BESIDE_KAFKA; do
        mount_of "$place"
        case $volume/ in "${place%/*}"/*) echo "$place" ;; esac
    done
    shared=$(by_node_id)
    echo "$OWN /bitnami/kafka/raftsman ${shared% *} /bitnami/kafka/data /tmp/kraft-combined-logs /tmp/kafka-logs ${shared#* }"
}

# Prints the data directory of a new node for which none is configured.
new_directory() {
    local place
    for place in $(candidates); do
        # If the user cannot write a volume at exactly Kafka's path, require_writable fails with the remedy.
        if is_usable "$place" || { is_on_users_volume "$place" && [ "$volume/raftsman" = "$place" ]; }; then
            echo "$place" && return
        fi
    done
    # Without an engine that mounts volumes, a directory that the image lacks stands for one.
    mount_of "$OWN"
    for place in $BESIDE_KAFKA; do
        if [ -z "$kind" ] && exists "${place%/*}"; then echo "$place" && return; fi
    done
    echo "$OWN"
}

# Sets $unused to a directory on a volume of the user that may be meant for the data, and $volume to that volume, or fails.
find_unused_volume() {
    for unused in $(candidates); do is_on_users_volume "$unused" && return; done
    while read -r kind source volume; do
        unused=$volume/raftsman
        case $volume/ in
            /proc/* | /sys/* | /dev/* | /etc/* | /run/* | /var/run/* | /tmp/ | *config* | *secret* | *cert*) continue ;;
        esac
        if [ "$kind" = rw ] && exists "$volume"; then return; fi
    done <<END
$(mounts)
END
    return 1
}

warn_of_unused_volume() {
    local data="${directories%%,*}" remedy
    if is_on_users_volume "$data"; then return; fi
    if [ "$kind" = anonymous ]; then data="$data (anonymous volume $(volume_name))"; fi
    find_unused_volume || return 0
    remedy="To keep it in $unused, see \"Move the data to a volume\" in 'raftsman docs image'"
    is_usable "$unused" || remedy="User $(id -u) cannot write that volume: change its owner. $remedy"
    warn "the data in $data is lost when this container is removed, because it is not on the volume at $volume. $remedy"
}

# The next container may get a new anonymous volume. A note on the user's volume then keeps it from starting empty.
track_anonymous_volume() {
    local note place
    place=$(new_directory)
    is_usable "$place" || return 0
    note=$volume/.${place##*/}-is-on-another-volume
    if ! any has_data "$directories"; then
        [ -e "$note" ] || return 0
        fail "this node's data is on the anonymous volume $(cat "$note"), which this container does not have. To keep it in $place," \
            "see \"Move the data to a volume\" in 'raftsman docs image'. To start empty, delete $note"
    fi
    mount_of "${directories%%,*}"
    if [ "$kind" = anonymous ] && [ "$volume" = "$OWN" ]; then
        volume_name >"$note" || warn "cannot create $note"
    elif [ "$directories" = "$place" ]; then
        rm -f "$note"
    fi
}
