# Turns the variables and mounted files of Apache's, Confluent's and Bitnami's images into variables that a node reads.
# shellcheck shell=dash

BITNAMI_CONFIG=/opt/bitnami/kafka/config
BITNAMI_SECRETS='KAFKA_CLIENT_USERS KAFKA_CLIENT_PASSWORDS KAFKA_INTER_BROKER_USER KAFKA_INTER_BROKER_PASSWORD KAFKA_CONTROLLER_USER
    KAFKA_CONTROLLER_PASSWORD KAFKA_CERTIFICATE_PASSWORD KAFKA_TLS_TYPE KAFKA_TLS_CLIENT_AUTH KAFKA_TLS_TRUSTSTORE_FILE'

warn() { echo "raftsman: $*" >&2; }
fail() { warn "$@" && exit 1; }
# names PATTERN: the names of the variables that match.
names() { awk 'BEGIN { for (name in ENVIRON) if (name ~ ARGV[1]) print name }' "$1"; }
value_of() { awk 'BEGIN { print ENVIRON[ARGV[1]] }' "$1"; }
# variable SETTING: the value of KAFKA_CFG_SETTING, else that of KAFKA_SETTING.
variable() { if [ -n "$(value_of "KAFKA_CFG_$1")" ]; then value_of "KAFKA_CFG_$1"; else value_of "KAFKA_$1"; fi; }
# default SETTING VALUE: sets what the user has not set.
default() { if [ -n "$2" ] && [ -z "$(variable "$1")" ]; then unset "KAFKA_CFG_$1" && export "KAFKA_$1=$2"; fi; }
# content NAME PATH: sets $content to the file that the variable NAME asks for.
content() { content=$(cat "$2") || fail "cannot read $2, which $1 asks for"; }

# export_variables_with_dashes PREFIX ENVIRONMENT: this shell drops variables like KAFKA_LISTENER_NAME_A-B_SSL_CLIENT_AUTH, so they
# are read again and renamed.
export_variables_with_dashes() {
    local entry
    (: <"$2") 2>/dev/null || return 0
    # shellcheck disable=SC3045 # busybox has -d
    while IFS= read -r -d '' entry; do
        case ${entry%%=*} in
            KAFKA_*[.-]*) export "$1$(echo "${entry%%=*}" | sed 's/-/___/g; s/\./_/g')=${entry#*=}" ;;
        esac
    done <"$2"
}

# If another shell ran before this one, the first process still has them, or the entrypoint has put them aside.
keep_variables_with_dashes() {
    local name
    export_variables_with_dashes '' /proc/1/environ
    for name in $(names '^DASHED_KAFKA_'); do export "${name#DASHED_}=$(value_of "$name")" && unset "$name"; done
    export_variables_with_dashes '' /proc/$$/environ
}

# bitnami_file NAME: prints the path of a mounted file, or fails.
bitnami_file() {
    local folder
    for folder in $BITNAMI_CONFIG "${KAFKA_MOUNTED_CONF_DIR:-/bitnami/kafka/config}"; do
        if [ -e "$folder/$1" ]; then echo "$folder/$1" && return; fi
    done
    return 1
}

read_bitnamis_files() {
    local name path
    for name in $BITNAMI_SECRETS KAFKA_MOUNTED_CONF_DIR KAFKA_OPTS JAVA_TOOL_OPTIONS KAFKA_CFG_SASL_ENABLED_MECHANISMS \
        KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS; do
        path=$(value_of "${name}_FILE")
        if [ -n "$path" ]; then content "${name}_FILE" "$path" && export "$name=$content"; fi
        unset "${name}_FILE"
    done
    # Settings may name the copies that Bitnami's image makes of mounted files.
    for path in "${KAFKA_MOUNTED_CONF_DIR:-/bitnami/kafka/config}"/*; do
        if [ -e "$path" ] && [ ! -e "$BITNAMI_CONFIG/${path##*/}" ]; then
            ln -sf "$path" $BITNAMI_CONFIG || warn "settings have to name $path itself"
        fi
    done
    if path=$(bitnami_file kafka_jaas.conf); then export KAFKA_OPTS="${KAFKA_OPTS-} -Djava.security.auth.login.config=$path"; fi
}

# Sets $file and $mounted to a mounted server.properties.
find_mounted_file() {
    local name
    if mounted=$(bitnami_file server.properties); then
        # As in Bitnami's image. Variables that had no effect there must not open a listener here.
        warn "$mounted has the settings, so KAFKA_ variables are ignored; --override KEY=VALUE is not"
        for name in $(names '^KAFKA_' | grep -vE '^KAFKA_(OPTS$|LOG4J_|INITIAL_CONTROLLERS$)|_HEALTH_LISTENER$'); do unset "$name"; done
    elif [ -e /mnt/shared/config/server.properties ]; then
        mounted=/mnt/shared/config/server.properties
    elif [ -e /etc/kafka/docker/server.properties ]; then
        mounted=/etc/kafka/docker/server.properties
    fi
    # shellcheck disable=SC2034 # raftsman.sh reads it
    file=$mounted
}

translate_variables() {
    local name value
    if [ -n "${KAFKA_EXTRA_FLAGS-}" ]; then
        warn "KAFKA_EXTRA_FLAGS is not read: give its settings as KAFKA_CFG_ variables"
        # They may have secured Kafka's node.
        if comes_from_kafka; then exit 1; fi
    fi
    for name in NODE_ID CONTROLLER_QUORUM_VOTERS CONTROLLER_QUORUM_BOOTSTRAP_SERVERS; do
        value=$(value_of "KAFKA_${name}_COMMAND")
        [ -n "$value" ] || continue
        value=$(/bin/bash -c "$value") || fail "KAFKA_${name}_COMMAND has failed: set KAFKA_CFG_$name instead"
        export "KAFKA_CFG_$name=$value"
        unset "KAFKA_${name}_COMMAND"
    done
    secret KEYSTORE_FILENAME KEYSTORE_LOCATION
    secret KEYSTORE_CREDENTIALS KEYSTORE_PASSWORD
    secret KEY_CREDENTIALS KEY_PASSWORD
    secret TRUSTSTORE_FILENAME TRUSTSTORE_LOCATION
    secret TRUSTSTORE_CREDENTIALS TRUSTSTORE_PASSWORD
    bitnami_listeners
    # The node would warn of them as unknown settings.
    # shellcheck disable=SC2086 # the names are words
    unset $BITNAMI_SECRETS KAFKA_BROKER_USER KAFKA_BROKER_PASSWORD KAFKA_LOGS_DIRS
}

# Here KAFKA_CFG_NAME wins over KAFKA_NAME. In Kafka's images it is mostly the other way round.
refuse_two_values() {
    local name plain
    for name in $(names '^KAFKA_CFG_'); do
        plain=KAFKA_${name#KAFKA_CFG_}
        case $(value_of "$plain") in
            '' | /var/lib/raftsman | "$(value_of "$name")") ;;
            *) fail "$name and $plain differ: remove the one that Kafka did not use" ;;
        esac
    done
}

# secret VARIABLE SETTING: the images of Apache and Confluent name files of /etc/kafka/secrets. They put these before the setting's
# own variable only if the name of an advertised listener ends with SSL.
secret() {
    local name
    name=$(value_of "KAFKA_SSL_$1")
    unset "KAFKA_SSL_$1"
    [ -n "$name" ] || return 0
    content=/etc/kafka/secrets/$name
    if [ ! -e "$content" ]; then
        # The node fails to start if a listener needs the file. A store keeps its path, or the system's CAs would be trusted.
        warn "there is no $content, which KAFKA_SSL_$1 asks for"
        case $1 in *_FILENAME) default "SSL_$2" "$content" ;; esac
        return
    fi
    case ${KAFKA_ADVERTISED_LISTENERS-}:$1:${KAFKA_SSL_CLIENT_AUTH-} in
        *SSL://*:KEY* | *SSL://*:TRUST*:requ*) unset "KAFKA_SSL_$2" ;;
    esac
    [ -z "$(variable "SSL_$2")" ] || return 0
    case $1 in *_CREDENTIALS) content "KAFKA_SSL_$1" "$content" ;; esac
    default "SSL_$2" "$content"
}

# words LIST: each element on a line, in upper case.
words() { echo "$1" | tr -d " \"'" | tr ',[:lower:]' '\n[:upper:]'; }

bitnami_listeners() {
    local used map entry listener prefix name has_tls='' has_logins=''
    used=$(words "$(variable LISTENERS),$(variable ADVERTISED_LISTENERS),$(variable CONTROLLER_LISTENER_NAMES)" | cut -d: -f1)
    map=$(variable LISTENER_SECURITY_PROTOCOL_MAP)
    for entry in $(words "${map:-SSL:SSL,SASL_SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT}"); do
        listener=${entry%:*}
        echo "$used" | grep -qxF "$listener" || continue
        prefix=LISTENER_NAME_$(echo "$listener" | sed 's/_/__/g; s/-/___/g')
        case $listener in SASL_SSL | SASL_PLAINTEXT)
            # Bitnami's image knows these two names with one underscore.
            for name in $(names "^KAFKA_CFG_LISTENER_NAME_${listener}_"); do
                export "KAFKA_CFG_$prefix${name#*"_NAME_$listener"}=$(value_of "$name")"
                unset "$name"
            done
        esac
        case $entry in *SSL) has_tls=yes ;; esac
        case $entry in *:SASL_*) has_logins=yes && bitnami_logins "$listener" "$prefix" ;; esac
    done
    # The node fails to start if these ask for certificates on a listener without TLS.
    default SSL_CLIENT_AUTH "${KAFKA_TLS_CLIENT_AUTH-}"
    for name in $(names '^KAFKA_TLS_.+_CLIENT_AUTH$'); do
        prefix=$(echo "$name" | sed 's/^KAFKA_TLS_//; s/_CLIENT_AUTH$//; s/_/__/g')
        default "LISTENER_NAME_${prefix}_SSL_CLIENT_AUTH" "$(value_of "$name")"
        unset "$name"
    done
    if [ -n "$has_tls" ]; then bitnami_stores; fi
    if [ -z "$has_logins" ] && [ -n "${KAFKA_CLIENT_PASSWORDS-}" ]; then
        warn "KAFKA_CLIENT_PASSWORDS protects nothing here, because no listener of this node has SASL"
    fi
}

bitnami_stores() {
    local ending=jks store trusted
    if [ "${KAFKA_TLS_TYPE-}" = PEM ]; then ending=pem; fi
    store=$(bitnami_file certs/kafka.keystore.$ending) || [ -n "${KAFKA_TLS_TYPE-}${KAFKA_TLS_TRUSTSTORE_FILE-}" ] || return 0
    store=${store:-$BITNAMI_CONFIG/certs/kafka.keystore.$ending}
    # A missing truststore has to prevent startup. Without one, the system's CAs would be trusted.
    trusted=${KAFKA_TLS_TRUSTSTORE_FILE:-$(bitnami_file certs/kafka.truststore.$ending || echo "${store%/*}/kafka.truststore.$ending")}
    default SSL_CLIENT_AUTH required
    default SSL_KEY_PASSWORD "${KAFKA_CERTIFICATE_PASSWORD-}"
    if [ $ending = pem ]; then
        content KAFKA_TLS_TYPE "$store" && default SSL_KEYSTORE_CERTIFICATE_CHAIN "$content"
        content KAFKA_TLS_TYPE "${store%.pem}.key" && default SSL_KEYSTORE_KEY "$content"
        content KAFKA_TLS_TYPE "$trusted" && default SSL_TRUSTSTORE_CERTIFICATES "${content:-empty}"
    else
        default SSL_KEYSTORE_LOCATION "$store"
        default SSL_KEYSTORE_PASSWORD "${KAFKA_CERTIFICATE_PASSWORD-}"
        default SSL_TRUSTSTORE_LOCATION "$trusted"
        default SSL_TRUSTSTORE_PASSWORD "${KAFKA_CERTIFICATE_PASSWORD-}"
    fi
}

# option NAME VALUE: an option of a login module.
option() { printf ' %s="%s"' "$1" "$(printf '%s\n' "$2" | sed 's/["\\]/\\&/g')"; }

# Whether logins are set in a place that the variables of bitnami_logins would override.
has_other_logins() {
    bitnami_file kafka_jaas.conf >/dev/null && return 1
    [ -n "$(variable SASL_JAAS_CONFIG)" ] && return
    # shellcheck disable=SC2154 # raftsman.sh sets $overrides
    { echo "$overrides" && echo "${KAFKA_OPTS-} ${JAVA_TOOL_OPTIONS-}" && cat "${file:-/dev/null}"; } |
        grep -qE '^[^#!]*(sasl\.jaas|java\.security\.auth\.login)\.config'
}

# bitnami_logins LISTENER PREFIX: the users of a listener with SASL. No password has a default.
bitnami_logins() {
    local listener="$1" prefix="$2" user='' password='' missing=KAFKA_CLIENT_PASSWORDS users='' own='' name
    local passwords="${KAFKA_BROKER_PASSWORD:-${KAFKA_CLIENT_PASSWORDS-}}" modules=org.apache.kafka.common.security
    [ -n "$passwords${KAFKA_INTER_BROKER_PASSWORD-}${KAFKA_CONTROLLER_PASSWORD-}$(bitnami_file kafka_jaas.conf)" ] || return 0
    if ! comes_from_kafka && has_other_logins; then
        warn "listener $listener gets no users from Bitnami's variables, because a JAAS file or sasl.jaas.config is given"
        return
    fi
    default SASL_ENABLED_MECHANISMS PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
    if words "$(variable CONTROLLER_LISTENER_NAMES)" | grep -qxF "$listener"; then
        default "${prefix}_SASL_ENABLED_MECHANISMS" "$(variable SASL_MECHANISM_CONTROLLER_PROTOCOL)"
        user=${KAFKA_CONTROLLER_USER:-controller_user} password=${KAFKA_CONTROLLER_PASSWORD-} passwords=''
        missing=KAFKA_CONTROLLER_PASSWORD
    elif [ "$(words "$(variable INTER_BROKER_LISTENER_NAME)" | grep . || echo INTERNAL)" = "$listener" ]; then
        user=${KAFKA_INTER_BROKER_USER:-user} password=${KAFKA_INTER_BROKER_PASSWORD-} missing=KAFKA_INTER_BROKER_PASSWORD
    fi
    if bitnami_file kafka_jaas.conf >/dev/null; then return; fi
    if [ -z "$password" ] && [ -n "$user" ] || [ -z "$password$passwords" ]; then
        warn "listener $listener gets no users, because $missing is not set. Older images of Bitnami took the password bitnami"
        return
    fi
    set -f
    # shellcheck disable=SC2046 # the passwords are words
    set -- $(printf '%s\n' "$passwords" | tr ',;' '  ')
    for name in ${passwords:+$(echo "${KAFKA_BROKER_USER:-${KAFKA_CLIENT_USERS:-user}}" | tr ',;' '  ')}; do
        [ $# != 0 ] || fail "KAFKA_CLIENT_PASSWORDS has no password for $name: give one for each of KAFKA_CLIENT_USERS"
        if [ "$name" != "$user" ]; then users=$users$(option "user_$name" "$1"); fi
        shift
    done
    set +f
    [ $# = 0 ] || fail "KAFKA_CLIENT_PASSWORDS has more passwords than KAFKA_CLIENT_USERS has users: give one for each"
    if [ -n "$user" ]; then
        own=$(option username "$user")$(option password "$password")
        users=$users$(option "user_$user" "$password")
    fi
    default "${prefix}_PLAIN_SASL_JAAS_CONFIG" "$modules.plain.PlainLoginModule required$own$users;"
    for name in 256 512; do
        default "${prefix}_SCRAM___SHA___${name}_SASL_JAAS_CONFIG" "$modules.scram.ScramLoginModule required$own;"
    done
}
