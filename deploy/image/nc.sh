#!/bin/bash
# BusyBox's nc, with the option that it lacks and that health checks use: -z only tests whether a port accepts connections.
arguments=("$@") operands=() is_probe=false is_verbose=false timeout_s=10 unsupported=''
while [ $# != 0 ]; do
    OPTIND=1
    while getopts :zvw:46nNq: option; do
        case $option in
            z) is_probe=true ;;
            v) is_verbose=true ;;
            w) timeout_s=$OPTARG ;;
            [?:]) unsupported=-$OPTARG ;;
        esac
    done
    shift $((OPTIND - 1))
    # Options may follow the host and the port.
    if [ $# != 0 ]; then operands+=("$1") && shift; fi
done
if ! $is_probe; then
    # BusyBox has no -q. It ends when the server closes the connection, which servers do after the end of the input.
    set -- "${arguments[@]}"
    arguments=()
    while [ $# != 0 ] && [ "$1" != -e ]; do
        case $1 in
            -q) shift ;;
            -q?*) ;;
            *) arguments+=("$1") ;;
        esac
        shift
    done
    exec /bin/busybox nc "${arguments[@]}" "$@"
fi
if [ -n "$unsupported" ] || [ ${#operands[@]} != 2 ]; then
    echo 'usage: nc -z [-v] [-w SECONDS] HOST PORT[-PORT]' >&2
    exit 2
fi
host=${operands[0]} ports=("${operands[1]}") status=1
if [[ ${operands[1]} =~ ^([0-9]{1,5})-([0-9]{1,5})$ ]]; then
    ports=()
    for ((port = 10#${BASH_REMATCH[1]}; port <= 10#${BASH_REMATCH[2]}; port++)); do ports+=("$port"); done
fi
# As with OpenBSD's nc, one open port in a range is enough.
for port in "${ports[@]}"; do
    # shellcheck disable=SC2016 # the inner shell expands them
    if { /bin/busybox timeout "$timeout_s" /bin/bash -c ': <"/dev/tcp/$0/$1"' "$host" "$port"; } 2>/dev/null; then
        # Scripts search for the words of several implementations.
        if $is_verbose; then echo "Connected to $host:$port: succeeded, the port is open" >&2; fi
        status=0
    elif $is_verbose; then
        echo "nc: cannot connect to $host:$port" >&2
    fi
done
exit $status
