# The stock properties files that Kafka's images have in /opt/kafka/config. For entrypoint.sh and raftsman.sh.
# The image must not contain that directory, because users' scripts create it, or write a file there only if it is missing.
# shellcheck shell=dash disable=SC2154 # raftsman.sh sets $file, and directories.sh sets $directories

STOCK_FILES=/usr/local/lib/raftsman/config
# The paths of a stock file in the images of Apache, Strimzi and Confluent.
STOCK_PATH='((/opt/kafka/|\./)?config(/kraft)?|/etc/kafka/kraft)/(server|broker|controller)\.properties'
# A file in the directories of a node that was created from a stock file.
STOCK_MARK=.stock-settings

# command_text COMMAND...: prints the command or the script of `sh -c`, with continued lines joined and without quotation marks.
command_text() {
    printf '%s\n' "$*" | sed -e ':a' -e '/\\$/{N;s/\\\n//;ba' -e '}' | tr -d "\"'\\\\" | tr '\t' ' ' |
        sed -E '1s#^((/usr)?/bin/)?(ba)?sh( -[eux]+)* -[eux]*c[eux]* ##'
}

# only_edits_and_starts TEXT: whether it runs nothing that could create a directory, test for a file or wait for one.
# Every word counts as a possible command, so that this needs no parser for the shell's syntax.
only_edits_and_starts() {
    local word
    if printf '%s\n' "$1" | grep -qE '(^|[;&|({`!]|exec|if|then|else) *([^ ]*=[^ ]* +)*[$][^(]'; then return 1; fi
    printf '%s\n' "$1" | sed -E 's#(\[|test) +(! +)?-[ef] +[^ ]*/meta\.properties##g; s#cd +/opt/kafka/? *([;&]|$)#;#g' |
        tr -s ' ;&|()<>`' '\n' | while IFS= read -r word; do
        case ${word##*/} in kafka-storage | kafka-storage.sh | kafka-server-start | kafka-server-start.sh) continue ;; esac
        case $word in
            sed | echo | printf | cat | export | set | exec | if | then | else | fi | ! | true | false) ;;
            */*) if which -- "$word" >/dev/null || which "/opt/kafka/$word" >/dev/null; then exit 1; fi ;;
            *) if command -v -- "$word" >/dev/null; then exit 1; fi ;;
        esac
    done
}

# stock_file_of TEXT: prints the stock file from which the text starts its only broker.
stock_file_of() {
    [ "$(printf '%s\n' "$1" | grep -o kafka-server-start | wc -l)" = 1 ] || return 0
    printf '%s\n' "$1" | sed -nE "s#.*kafka-server-start(\.sh)? +($STOCK_PATH)([ ;&|)].*)?\$#\2#p"
}

explain_stock_files() {
    warn "the image does not contain $1. If your script expects Kafka's stock file there, see \"Scripts that start the broker\"" \
        "in 'raftsman docs image'"
}

# provide_stock_files COMMAND...: for a command that cannot start its broker without them. May change the working directory.
provide_stock_files() {
    local text path original=$STOCK_FILES target=/opt/kafka/config
    text=$(command_text "$@")
    path=$(stock_file_of "$text")
    if [ -z "$path" ] || ! only_edits_and_starts "$text"; then
        case $text in *mkdir*) return 0 ;; esac
        path=$(printf '%s\n' "$text" | grep -oE "(^| )$STOCK_PATH" | head -n 1 | tr -d ' ')
        if [ -n "$path" ] && [ ! -e "$path" ]; then explain_stock_files "$path"; fi
        return 0
    fi
    case $path in
        /etc/*) original=$STOCK_FILES/kraft target=/etc/kafka/kraft ;;
        /*) ;;
        # The working directory of Strimzi's image.
        *) if [ "$PWD" = / ] && [ ! -e config ] && [ ! -L config ]; then cd /opt/kafka || return; fi
            [ "$PWD" = /opt/kafka ] || return 0 ;;
    esac
    if [ -e $target ] || [ -L $target ]; then return 0; fi
    cp -R $original $target || fail "cannot copy the stock files to $target: mount your own file at $path"
}

is_from_stock() { [ -f "$file" ] && grep -qsxF "$(head -n 1 $STOCK_FILES/server.properties)" "$file"; }

# Prints the file to read in place of $file. Before Kafka 4, config/server.properties had no KRaft settings, so a script for
# ZooKeeper does not override them. Its node gets only the lines that the script has changed.
resolve_file() {
    local original=$STOCK_FILES/server.properties copy=/tmp/raftsman-without-stock.properties
    if is_from_stock && [ -n "$(setting zookeeper.connect ZOOKEEPER_CONNECT)" ]; then
        case /$file in */config/server.properties)
            { head -n 1 $original && echo log.dirs=/tmp/kafka-logs && grep -vxFf $original "$file"; } >$copy
            echo $copy && return
        esac
    fi
    echo "$file"
}

explain_missing_stock_file() {
    if [ ! -e "$file" ] && echo "$file" | grep -qxE "$STOCK_PATH"; then explain_stock_files "$file"; fi
}

has_stock_mark() { [ -e "$1/$STOCK_MARK" ]; }

# If the mount of a node's own file is missing, the stock file must not make its data available without authentication.
refuse_stock_file_for_other_data() {
    local joined
    if ! is_from_stock || any has_stock_mark "$directories"; then return; fi
    joined=$(first has_joined "$directories") || return 0
    fail "$file comes from the image's stock file, but the node in $joined was created with other settings. Mount the" \
        "node's own file. To use the stock settings instead, create the empty file $joined/$STOCK_MARK"
}

mark_stock_directories() {
    local IFS=, directory
    is_from_stock || return 0
    for directory in $directories; do
        has_stock_mark "$directory" || [ ! -d "$directory" ] || (: >>"$directory/$STOCK_MARK") || warn "cannot create $directory/$STOCK_MARK"
    done
}
