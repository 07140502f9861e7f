# Creates the topics of KAFKA_CREATE_TOPICS, a variable of wurstmeister's image. For raftsman.sh.
# shellcheck shell=dash disable=SC2154 # raftsman.sh sets $program

# Prints this node's listeners as NAME://HOST:PORT, with commas. Those that the node adds for controllers are left out.
own_listeners() {
    local listeners advertised port
    listeners=$(setting listeners LISTENERS)
    advertised=$(setting advertised.listeners ADVERTISED_LISTENERS)
    if [ -n "$listeners" ]; then
        echo "$listeners"
    elif words "$advertised" | grep -qvE '^(PLAINTEXT:|CONTROLLER:|$)'; then
        echo "$advertised" | sed -E 's#://[^,]*:#://:#g'
    else
        # Kubernetes sets KAFKA_PORT to a URL.
        port=$(setting port PORT | grep -xE '[0-9]+') || port=9092
        echo "PLAINTEXT://$(setting host.name HOST_NAME):$port"
    fi
}

# Prints the address of a listener that serves clients without TLS and authentication, or fails.
plaintext_address() {
    local listener name map controllers
    map=$(setting listener.security.protocol.map LISTENER_SECURITY_PROTOCOL_MAP)
    controllers=$(setting controller.listener.names CONTROLLER_LISTENER_NAMES)
    for listener in $(own_listeners | tr , ' '); do
        name=$(words "${listener%%:*}")
        if words "${controllers:-CONTROLLER}" | grep -qxF "$name"; then continue; fi
        words "${map:-PLAINTEXT:PLAINTEXT}" | grep -qxF "$name:PLAINTEXT" || continue
        echo "${listener#*://}" | sed -E 's/^(0\.0\.0\.0|\[::\])?:/localhost:/' && return
    done
    return 1
}

# create_topic ADDRESS NAME:PARTITIONS:REPLICAS:CLEANUP_POLICY
create_topic() {
    local name partitions replicas policy
    IFS=: read -r name partitions replicas policy <<END
$2
END
    policy=$(echo "$policy" | tr + ,)
    $program kafka-topics --bootstrap-server "$1" --create --if-not-exists --topic "$name" ${partitions:+--partitions "$partitions"} \
        ${replicas:+--replication-factor "$replicas"} ${policy:+--config "cleanup.policy=$policy"} 2>&1
}

# Prints the entries with blanks between them. The comma of the policy compact,delete is no separator, and becomes a plus sign.
topic_entries() {
    echo "$KAFKA_CREATE_TOPICS" | tr -d "\"'" |
        sed -E 's/((:[^:,]*){2}:(compact|delete)), *(compact|delete) *(,|$)/\1+\4\5/g' |
        tr "${KAFKA_CREATE_TOPICS_SEPARATOR:-,}" ' '
}

# Whether the output of kafka-topics rejects the entry itself.
is_permanent() { echo "$1" | grep -qiE 'topic name |invalid (value|non-positive)|must be larger than|collides with|^error: '; }

# Runs beside the node. A topic may need brokers that start later, so other failures are retried for ten minutes.
create_topics() {
    local address pending failed topic output is_first=true deadline=$(($(date +%s) + 600))
    set -f
    if ! address=$(plaintext_address); then
        warn "KAFKA_CREATE_TOPICS is ignored, because this node has no PLAINTEXT listener for clients: create the topics with" \
            "kafka-topics --command-config"
        return
    fi
    pending=$(topic_entries)
    until $program health --server-only --bootstrap-server "$address" >/dev/null 2>&1 || [ "$(date +%s)" -ge $deadline ]; do
        kill -0 $$ 2>/dev/null || return 0
        sleep 0.1
    done
    while kill -0 $$ 2>/dev/null; do
        failed=''
        for topic in $pending; do
            if output=$(create_topic "$address" "$topic"); then
                [ -z "$output" ] || warn "KAFKA_CREATE_TOPICS: $output"
            elif is_permanent "$output"; then
                warn "KAFKA_CREATE_TOPICS: skipped $topic: $output"
            else
                failed="$failed $topic"
                if $is_first; then warn "KAFKA_CREATE_TOPICS: cannot create $topic yet: $output"; fi
            fi
        done
        [ -n "$failed" ] || return 0
        [ "$(date +%s)" -lt $deadline ] || fail "KAFKA_CREATE_TOPICS: gave up on$failed"
        pending=$failed is_first=false
        sleep 1
    done
}
