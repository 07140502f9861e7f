# shellcheck shell=bash
# Starts a node with its pod's settings, plus the manual edits of the ConfigMap. Helm's changes to the ConfigMap do not
# apply, so a bad upgrade cannot reach old pods.
edited=/etc/raftsman/server.properties
original=/etc/raftsman/original.properties
merged=/tmp/raftsman-server.properties

merge() {
  local -A of_pod original_lines original_keys
  local line
  while IFS= read -r line; do
    original_lines[.$line]=1
    original_keys[.${line%%=*}]=1
  done <$original
  while IFS= read -r line; do
    of_pod[.${line%%=*}]=$line
    [[ ${original_keys[.${line%%=*}]} ]] || printf '%s\n' "$line"
  done </etc/raftsman-pod/server.properties
  while IFS= read -r line || [[ $line ]]; do
    line=${line%$'\r'}
    [[ -z ${original_lines[.$line]} ]] || line=${of_pod[.${line%%=*}]}
    printf '%s\n' "$line"
  done <$edited
}

is_outdated() { ! grep -qFf /etc/raftsman-pod/revision /etc/raftsman/revisions; }

if [[ ! -f $original ]] || { is_outdated && ! grep -q '^# Rendered by Helm' $edited; }; then
  # The whole file was replaced.
  cat $edited
elif [[ -s $merged ]] && cmp -s $original $edited && is_outdated; then
  # An upgrade has reverted the edits, but has not reached this pod.
  cat $merged
else
  merge
fi >$merged.new
# A later start must not reuse a partly written file.
mv $merged.new $merged
exec /usr/local/bin/raftsman kubernetes node $merged "$@"
