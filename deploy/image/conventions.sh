# Debezium's variables, Bitnami's initial controllers and the REST listener of confluent-local. For raftsman.sh.
# shellcheck shell=dash disable=SC2154 # raftsman.sh sets $file and $program, and directories.sh sets $directories

# The variables that images before 0.5.0 ignored.
CONVENTIONS='^(NODE_ID|BROKER_ID|NODE_ROLE|ADVERTISED_(HOST_NAME|PORT)|CREATE_TOPICS|KAFKA_INITIAL_CONTROLLERS|KAFKA_REST_LISTENERS)$'

# Whether the node has joined its cluster while the variables were ignored. They could change its ID, directory or ports.
predates_conventions() (
    choose_directories
    any has_joined "$directories" && ! any follows_conventions "$directories" && ! comes_from_kafka
)

# Precedes choose_directories, because a directory's name can have the node's ID.
translate_conventions() {
    local given
    given=$(names "$CONVENTIONS" | tr '\n' ' ')
    initial_controllers=''
    [ -n "$given" ] || return 0
    if predates_conventions 2>/dev/null; then
        warn "ignored, because this node's data is from before 0.5.0: $given('raftsman docs image settings' names the settings to use instead)"
    else
        debezium_variables
        bitnami_quorum
        rest_listener
    fi
    unset KAFKA_INITIAL_CONTROLLERS KAFKA_REST_LISTENERS
}

# Before 0.5.0, a single node without an advertised address told all clients to use localhost. Clients behind a proxy
# container depend on that, because they look like other containers. Follows translate_variables.
keep_advertising_localhost() {
    [ -z "$file$(setting advertised.listeners ADVERTISED_LISTENERS)$(setting advertised.port ADVERTISED_PORT)$(setting host.name HOST_NAME)" ] || return 0
    case $(voters) in *,*) return ;; esac
    any has_joined "$directories" && ! any follows_conventions "$directories" && ! comes_from_kafka || return 0
    [ -z "$(setting advertised.host.name ADVERTISED_HOST_NAME)" ] || return 0
    local controller clients entries
    controller=$(setting controller.listener.names CONTROLLER_LISTENER_NAMES)
    clients=$(setting listeners LISTENERS | tr , '\n' | sed "/^${controller:-CONTROLLER}:/d; s/0\.0\.0\.0//" | tr '\n' ,)
    case ,$clients in
        # advertised.host.name would apply to only one of several listeners.
        ,*,*,)
            entries=$(echo "$clients" | tr , '\n' | sed -n 's#://:\([1-9]\)#://localhost:\1#p' | tr '\n' ,)
            fallback advertised.listeners "${entries%,}"
            ;;
        ,, | *://:*) fallback advertised.host.name localhost ;;
    esac
}

# fallback KEY VALUE: sets what neither a variable, the file nor an override has set.
fallback() {
    local name
    name=$(echo "$1" | tr '.[:lower:]' '_[:upper:]')
    if [ -z "$(setting "$1" "$name")" ]; then default "$name" "$2"; fi
}

voters() { setting controller.quorum.voters CONTROLLER_QUORUM_VOTERS; }
bootstrap_servers() { setting controller.quorum.bootstrap.servers CONTROLLER_QUORUM_BOOTSTRAP_SERVERS; }

# Other programs use these names too, so values that Debezium's image would not take are left alone.
debezium_variables() {
    local id role
    role=$(words "${NODE_ROLE-}")
    id=$(words "${NODE_ID:-${BROKER_ID:-${role:+1}}}" | grep -xE '[0-9]+') || id=''
    if [ -z "$(setting broker.id BROKER_ID)${KAFKA_NODE_ID_COMMAND-}" ]; then fallback node.id "$id"; fi
    case $role:$(voters)$(bootstrap_servers) in
        CONTROLLER:?*) fallback process.roles controller ;;
        BROKER:?*) fallback process.roles broker ;;
    esac
    fallback advertised.host.name "${ADVERTISED_HOST_NAME-}"
    fallback advertised.port "${ADVERTISED_PORT-}"
    case $(setting advertised.listeners ADVERTISED_LISTENERS):$(setting listeners LISTENERS) in
        :*PLAINTEXT://0.0.0.0:*) fallback advertised.host.name "$(hostname)" ;;
    esac
    KAFKA_CREATE_TOPICS=${KAFKA_CREATE_TOPICS:-${CREATE_TOPICS-}}
}

bitnami_quorum() {
    local addresses
    [ -z "$(voters)${KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND-}" ] || return 0
    initial_controllers=$(echo "${KAFKA_INITIAL_CONTROLLERS-}" | tr -d "[:space:]\"'")
    addresses=$(echo "$initial_controllers" | sed -E 's/[0-9]+@((\[[^]]*\]|[^:,]*):[0-9]+)[^,]*/\1/g')
    # A controller with no other bootstrap server than itself would form a cluster of its own.
    case $(bootstrap_servers)/$addresses in
        *,*/*) ;;
        /?* | */*,*) export KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="$addresses" ;;
    esac
}

store_initial_controllers() {
    if [ -z "$initial_controllers" ] || any has_joined "$directories"; then return; fi
    # kafka-storage does not get the overrides.
    KAFKA_CFG_NODE_ID=$(node_id) KAFKA_CFG_LOG_DIRS=$(setting log.dirs LOG_DIRS) \
        KAFKA_CFG_METADATA_LOG_DIR=$(setting metadata.log.dir METADATA_LOG_DIR) \
        $program kafka-storage format --initial-controllers "$initial_controllers" ${file:+--config "$file"} >&2 ||
        fail "cannot apply KAFKA_INITIAL_CONTROLLERS"
}

rest_listener() {
    local listener
    listener=$(words "${KAFKA_REST_LISTENERS-}" | head -n 1 | tr '[:upper:]' '[:lower:]')
    # The proxy must not open without a protection that other variables ask for.
    case $(names '^KAFKA_REST_(AUTHENTICATION_|.*EXTENSION_CLASS|.*INITIALIZOR|API_)')$listener in
        http://*:[0-9]*) fallback http.proxy.listener "$listener" ;;
        ?*) warn "KAFKA_REST_LISTENERS is read only as http://HOST:PORT without access restrictions: configure" \
            "KAFKA_HTTP_PROXY_LISTENER instead (see 'raftsman docs rest-proxy')" ;;
    esac
}
