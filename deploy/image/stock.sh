# The stock files in /opt/kafka/config, which images before 0.5.0 did not have. For entrypoint.sh and raftsman.sh.
# shellcheck shell=dash disable=SC2154 # raftsman.sh sets $file, and directories.sh sets $directories
# shellcheck disable=SC2030,SC2031 # leads_to_older_data changes $file only for its own checks

# Unchanged copies of the files in /opt/kafka/config.
STOCK=/usr/local/lib/raftsman/config
# Replaces a stock file, with only the lines that the user has added or changed.
WITHOUT_STOCK=/tmp/raftsman-without-stock.properties

# appended_lines STOCK_FILE FILE: prints what follows the stock lines, or nothing if they were changed.
appended_lines() {
    [ -f "$1" ] && [ -r "$2" ] &&
        awk 'NR == FNR { stock[FNR] = $0; next } !(FNR in stock) { print; next } $0 != stock[FNR] { exit }' "$1" "$2"
}

# Whether a file configures a node without further lines.
is_complete() { [ -n "$(last_value process.roles <"$1")" ] && [ -n "$(last_value controller.listener.names <"$1")" ]; }

leads_to_older_data() (
    file=$1
    is_from_earlier_image || predates_conventions 2>/dev/null
)

# The program recognizes a stock file by this line, and rejects it for a node that was created with other settings.
stock_header() { head -n 1 "$STOCK/server.properties"; }

# Prints the file to read in place of $file. Scripts for Strimzi's image give paths relative to /opt/kafka.
resolve_file() {
    local path="$file" copy="$WITHOUT_STOCK" name="${file##*/}"
    if [ ! -e "$path" ] && [ -f "/opt/kafka/$path" ]; then path=/opt/kafka/$path; fi
    case $(cd "$(dirname "$path")" 2>/dev/null && pwd)/$name in
        *kraft/"$name") name=kraft/$name ;;
        *config/"$name") ;;
        *) name='' ;;
    esac
    # Before 0.5.0, the files did not exist, so a script could write all of one with >>.
    if [ -n "$(appended_lines "$STOCK/$name" "$path")" ]; then
        appended_lines "$STOCK/$name" "$path" >"$copy"
        if [ "$name" = server.properties ] || is_complete "$copy" || leads_to_older_data "$copy"; then path=$copy; fi
        # The script may have skipped writing the rest of its file.
        is_complete "$copy" || { echo && stock_header; } >>"$copy"
    # Before Kafka 4, this file had no KRaft settings, and a script for ZooKeeper does not override them.
    elif [ "$name" = server.properties ] && grep -qsxF "$(stock_header)" "$path" &&
        [ -n "$(file=$path setting zookeeper.connect ZOOKEEPER_CONNECT)" ]; then
        { stock_header && echo log.dirs=/tmp/kafka-logs && awk 'NR == FNR { stock[$0]; next } !($0 in stock)' "$STOCK/$name" "$path"; } >"$copy"
        path=$copy
    fi
    echo "$path"
}

# Whether $file is a stock file, possibly with appended lines.
is_from_stock() {
    local stock
    for stock in "$STOCK/${file##*/}" "$STOCK/kraft/${file##*/}"; do
        if [ -f "$stock" ] && head -n "$(wc -l <"$stock")" "$file" 2>/dev/null | cmp -s - "$stock"; then return; fi
    done
    [ "$file" = "$WITHOUT_STOCK" ]
}

# Prints the directories on writable volumes whose node has joined a cluster.
joined_directories() {
    local kind volume
    mounts | while read -r kind _ volume; do
        case $kind$volume/ in rw/proc/* | rw/sys/* | rw/dev/* | ro*) continue ;; esac
        find "$volume" -maxdepth 4 -name meta.properties -exec grep -l '^raftsman\.joined=true' {} + 2>/dev/null
    done | sed 's#/meta.properties$##'
}

# Prints a directory whose node has joined before 0.5.0. The program creates .stock-settings when it starts from a stock file.
older_directory() {
    local directory
    joined_directories | while IFS= read -r directory; do
        follows_conventions "$directory" || [ -e "$directory/.stock-settings" ] || is_kafkas "$directory" || echo "$directory"
    done | head -n 1
}

# script_text COMMAND...: prints the command and the scripts that it names, with continued lines joined and without quotation marks.
script_text() {
    local word
    {
        echo "$*"
        { which -- "$1" && printf '%s\n' "$*" | tr -s " \t;&|\"'" '\n'; } | while IFS= read -r word; do
            case $word in /proc/* | /dev/* | /sys/*) continue ;; esac
            if [ -f "$word" ]; then head -c 65536 "$word" 2>/dev/null | tr -d '\0'; fi
        done
    } | tr -d "\"'" | sed -e ':a' -e '/\\$/{N;s/\\\n/ /;ba' -e '}'
}

script_has() { printf '%s\n' "$script" | grep -qE -e "$1"; }

# In Kafka's images, the directory exists, so a script that creates it expects no stock files.
creates_config_directory() {
    local directory='/opt/kafka/config(/kraft)?' end=' *([;&|)]|$)'
    local tested='(/opt/kafka/config[^ ]*|[$]\{?[[:alnum:]_]+\}?(/(server|broker|controller)\.properties)?)( |;|$)'
    # A source with a dot in its name is probably a file that is linked into the directory.
    if script_has "(^|[ ;&|(])ln( +-[^ ]+)* +[^ .]+ +$directory$end"; then return; fi
    script_has "mkdir( +[^ ;&|]+)* +$directory/?( |$end)" && script_has "(\[|test|!) +-[defs] +$tested|cp -n"
}

# remove_stock_files DIRECTORY ORIGINALS: keeps the user's files and mounts. Prints the files that it removes.
remove_stock_files() {
    local original path
    for original in "$2"/*.properties; do
        path=$1/${original##*/}
        mount_of "$path"
        if [ -n "$volume" ] || [ "$(stat -c %Y "$path")" != "$(stat -c %Y "$original")" ]; then continue; fi
        cmp -s "$path" "$original" && rm "$path" && echo "$path"
    done
    # The directory stays for a script that relies on a Dockerfile or on the working directory to create it.
    case $PWD/ in "$1"/*) return ;; esac
    if script_has '(mkdir +|ln +-[^;&|]* |cp +-[a-z]*[rRa][^;&|]* |(\[|test|!) +-d +)(/opt/kafka/config(/kraft)?/?|[$]\{?[[:alnum:]_]+\}?)([ ;&|)]|$)'; then rmdir "$1"; fi
} 2>/dev/null

# hide_stock_files_from_older_script COMMAND...: such a script may write its own file only if there is none.
hide_stock_files_from_older_script() {
    local script reason removed
    case ${1##*/} in kafka-* | zookeeper-* | raftsman | cub | ub) return ;; esac
    script=$(script_text "$@")
    if creates_config_directory; then
        reason='the script creates their directory'
    else
        reason=$(older_directory)
        [ -n "$reason" ] || return 0
        reason="the data in $reason is from before 0.5.0"
    fi
    removed=$(
        remove_stock_files /opt/kafka/config/kraft "$STOCK/kraft"
        remove_stock_files /opt/kafka/config "$STOCK"
        remove_stock_files /etc/kafka/kraft "$STOCK/kraft"
    )
    [ -z "$removed" ] || warn "removed the image's stock files, because $reason. If you need them, copy them from $STOCK"
}

# A script that writes its file only if there is none may find a stock file. The node must not start without its data.
refuse_stock_file_beside_data() {
    local found
    if ! is_from_stock || any has_data "$directories"; then return; fi
    # Only a directory that the user has not chosen can be the wrong one.
    case ${directories%%,*} in "$(new_directory)" | /tmp/kraft-*-logs) ;; *) return 0 ;; esac
    found=$(joined_directories | head -n 1)
    [ -z "$found" ] || fail "this node would start empty from the image's stock file, without the data in $found. If a" \
        "script writes that file only when it is missing, make it write the file always. To start empty, name another directory in log.dirs"
}
