#!/bin/bash
# Stands in for the BusyBox applets that start a program, such as timeout. Given the name sh or nc, they would start BusyBox's
# own instead of the image's, so they are given the path.
arguments=("$@")
for index in "${!arguments[@]}"; do
    path=$(type -P -- "${arguments[index]}") || continue
    case ${arguments[index]} in sh | nc | env | timeout | xargs) arguments[index]=$path ;; esac
    break
done
exec /bin/busybox "${0##*/}" "${arguments[@]}"
