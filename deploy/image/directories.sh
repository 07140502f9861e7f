# Finds a node's directories and their owner, for raftsman.sh. Lists of directories have commas, as `log.dirs` has.
# shellcheck shell=dash disable=SC2154 # raftsman.sh sets $file, $mounted and $overrides

OWN=/var/lib/raftsman
# The defaults of Bitnami's image, of Confluent's, and of Apache's with and without variables.
KAFKAS='/bitnami/kafka/data /var/lib/kafka/data /tmp/kafka-logs /tmp/kraft-combined-logs'
# Where a new node puts its data on a volume of Bitnami's or Confluent's image, beside the directory that Kafka would use.
BESIDE_KAFKA='/bitnami/kafka/raftsman /var/lib/kafka/data/raftsman'
# A file in the directories of a node that began under the rules of these scripts.
MARK=.image-rules
# The same for the variables of conventions.sh.
CONVENTIONS_MARK=.image-rules-2

# last_value KEY: reads properties from the input.
last_value() {
    tr -d '\r' | sed -e '/^[[:space:]]*[#!]/d' -e ':a' -e '/\\$/{N;s/\\\n[[:space:]]*//;ba' -e '}' |
        sed -n "s/^[[:space:]]*$1[[:space:]=:][[:space:]=:]*//p" | sed -n '$p'
}

# setting KEY VARIABLE: the value that the node will take, without blanks at commas and without quotation marks.
setting() {
    local value
    value=$(echo "$overrides" | last_value "$1")
    value=${value:-$(variable "$2")}
    if [ -z "$value" ] && [ -r "$file" ]; then value=$(last_value "$1" <"$file"); fi
    echo "$value" | tr -d "\"'" | sed -E 's/[[:space:]]*(,|^|$)[[:space:]]*/\1/g'
}

# first TEST DIRECTORIES: prints the first one that passes, or fails.
first() {
    local IFS=, directory
    for directory in $2; do
        if "$1" "$directory"; then echo "$directory" && return; fi
    done
    return 1
}
any() { first "$@" >/dev/null; }
exists() { [ -d "$1" ]; }
# A directory that cannot be entered may have data.
has_data() { [ -e "$1/meta.properties" ] || { [ -d "$1" ] && [ ! -x "$1" ]; }; }
is_kafkas() {
    grep -qs '^version=1+raftsman' "$1/meta.properties" && return
    set -- "$1"/__cluster_metadata-0/*.log "$1"/__cluster_metadata-0/*.checkpoint
    for each; do [ -e "$each" ] && return; done
    return 1
}
comes_from_kafka() { any is_kafkas "$directories"; }
has_joined() { grep -qs '^raftsman\.joined=true' "$1/meta.properties"; }
is_marked() { [ -e "$1/$MARK" ]; }
follows_conventions() { [ -e "$1/$CONVENTIONS_MARK" ]; }

# Whether the program finds data by itself that it wrote without these scripts. Such a node has run on its variables alone, so
# leftovers of another image must not change its settings or its directories.
is_from_earlier_image() {
    directories=$(setting log.dirs LOG_DIRS)
    directories=${directories:-$(setting log.dir LOG_DIR)}
    directories=${directories:-raftsman-data/single,/tmp/kafka-logs},$(setting metadata.log.dir METADATA_LOG_DIR)
    any has_joined "$directories" && ! any is_marked "$directories" && ! comes_from_kafka
}

# A directory that cannot be written does not prevent startup, because the node can do without one.
mark_directories() {
    local IFS=, directory mark marks="$MARK"
    if ! any has_joined "$directories" || any follows_conventions "$directories"; then marks=$marks,$CONVENTIONS_MARK; fi
    for directory in $directories; do
        for mark in $marks; do
            [ -e "$directory/$mark" ] || (mkdir -p "$directory" && : >>"$directory/$mark") || warn "cannot create $directory/$mark"
        done
    done
}

warn_of_unused_data() {
    local place
    for place in $KAFKAS; do
        case ,$directories, in *,$place,*) continue ;; esac
        has_data "$place" || continue
        warn "$place is not used, because this node has data of its own in ${directories%,}. To take Kafka's data over instead," \
            "move the node's own out of the volume"
    done
}

# Sets KAFKA_LOG_DIRS unless the user has, and $directories to all directories of the node. Fails if the node would begin
# empty beside Kafka's data.
choose_directories() {
    local place
    if [ "${KAFKA_LOG_DIRS-}" = "${IMAGE_LOG_DIRS:-$OWN}" ]; then KAFKA_LOG_DIRS=$OWN; fi
    if [ "${KAFKA_LOG_DIRS:-$OWN}" = $OWN ] && [ -z "${KAFKA_CFG_LOG_DIRS-}$(echo "$overrides" | last_value log.dirs)" ]; then
        unset KAFKA_LOG_DIRS
        choose_log_dirs
    fi
    directories=$(setting log.dirs LOG_DIRS),$(setting metadata.log.dir METADATA_LOG_DIR)
    directories=${directories%,}
    for place in $BESIDE_KAFKA $OWN /var/lib/kafka/raftsman-* /kafka/data/raftsman-*; do
        case ,$directories, in *,$place,*) continue ;; esac
        if has_data "$place"; then warn "$place has a node's data, which is not used: this node uses $directories"; fi
    done
    if any has_data "$directories"; then comes_from_kafka || warn_of_unused_data; return; fi
    for place in $KAFKAS $BESIDE_KAFKA $OWN $(by_node_id) $(echo "${KAFKA_LOGS_DIRS-}" | tr , ' '); do
        if has_data "$place"; then
            fail "$place has a node's data, but this node would start empty in $directories: set log.dirs" \
                "(KAFKA_LOG_DIRS) to $place, or do not mount it"
        fi
    done
}

node_id() {
    local id
    id=$(setting node.id NODE_ID)
    id=${id:-$(setting broker.id BROKER_ID)}
    echo "${id:-1}"
}

# The directories on volumes that brokers may share: Confluent's image keeps no data on /var/lib/kafka itself, and those of
# wurstmeister and Debezium have a directory for each broker in /kafka.
by_node_id() { echo "/var/lib/kafka/raftsman-$(node_id) /kafka/data/raftsman-$(node_id)"; }

choose_log_dirs() {
    local new named found='' place
    named=${KAFKA_LOGS_DIRS:-$(setting log.dirs LOG_DIRS)}
    named=${named:-$(setting log.dir LOG_DIR)}
    for place in $BESIDE_KAFKA $(by_node_id); do
        if has_data "$place"; then export KAFKA_LOG_DIRS="$place" && return; fi
    done
    for place in $KAFKAS; do
        if [ -z "$named" ] && has_data "$place"; then found=${found:+$found and }$place; fi
    done
    if any has_data "$named"; then found=$named; fi
    case ,$named, in
        *,$OWN,*) ;;
        *) if has_data $OWN; then found=${found:+$found and }$OWN; fi ;;
    esac
    if [ -z "$found$named" ]; then
        for place in /kafka/kafka-logs* "/kafka/data/$(node_id)"; do
            if has_data "$place"; then found=${found:+$found and }$place; fi
        done
    fi
    case $found:$named in
        *' and '*:*) fail "$found each have a node's data: set KAFKA_CFG_LOG_DIRS to the one to use" ;;
        :*\$\{*) fail "log.dirs in $file has a placeholder: set KAFKA_LOG_DIRS to the directories" ;;
    esac
    # A file from outside of containers may name a directory that is on no volume.
    if [ -n "$named" ] && { [ -n "$mounted" ] || any exists "$named" || any is_usable "$named"; }; then
        new=$named
    else
        new=$(new_directory)
    fi
    export KAFKA_LOG_DIRS="${found:-$new}"
}

# Prints USER:GROUP of the node's data, or of the folder in which it will be.
owner_of_data() {
    local path
    path=$(first has_data "$directories")/meta.properties || path=${directories%%,*}
    while [ ! -e "$path" ]; do path=$(dirname "$path"); done
    stat -L -c %u:%g "$path"
}

user_line() { echo "give the container the line user: \"$(owner_of_data)\" (docker run --user $(owner_of_data))"; }

# Appends nothing to a file. That also tells the truth where ACLs decide. The node reports other causes than the user itself.
require_writable() {
    local directory name=meta.properties
    [ "$(owner_of_data | cut -d: -f1)" = "$(id -u)" ] && return
    directory=$(first has_data "$directories") || { directory=${directories%%,*} name=.lock; }
    (mkdir -p "$directory" && : >>"$directory/$name") 2>/dev/null || fail "user $(id -u) cannot write $directory: $(user_line)"
}
