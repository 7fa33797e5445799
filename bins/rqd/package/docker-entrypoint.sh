#!/bin/sh
# The container's entry point. It has the name and the environment variables of rqlite's image.
#
#   run (or nothing)   starts the node with flags derived from the variables
#   -FLAG …            adds flags, which override the variables; do not pass the data directory
#   anything else      is executed as it is
set -eu

is_off() {
  case $1 in
    0 | [Ff][Aa][Ll][Ss][Ee]) ;;
    *) return 1 ;;
  esac
}

# Up to 0.4.0 the home directory was /, so credentials may be mounted there.
if [ "${HOME:-}" = /rqlite/file ] && { [ -d /.aws ] || [ -d /.config ]; }; then
  export HOME=/
fi

case "${1:-run}" in
  run) [ $# = 0 ] || shift ;;
  -*) ;;
  *) exec "$@" ;;
esac

extensions=
IFS=', '
for name in ${SQLITE_EXTENSIONS:-}; do
  [ -n "$name" ] || continue
  path=/opt/extensions/$name
  [ -e "$path" ] || path=$path.zip
  if [ ! -e "$path" ]; then
    echo "SQLite extension $name does not exist: this image includes none; mount it as $path, or as a directory without .zip" >&2
    exit 1
  fi
  extensions=$extensions$path,
done
unset IFS
extensions=$extensions${CUSTOM_SQLITE_EXTENSIONS_PATH:-}

data=${DATA_DIR:-/rqlite/file/data}
# rqlite's Helm chart leaves its recovery file behind if the node has refused it. The pod would never start again.
if is_off "${RQLITE_USE_STATIC_PEERS:-}" && cmp -s /config/peers/peers.json "$data/raft/peers.json"; then
  rm "$data/raft/peers.json"
fi

# Only rqd knows whether it needs the directory, so this is advice and not a failure.
existing=$data
while [ ! -e "$existing" ] && [ "$existing" != "${existing%/*}" ]; do existing=${existing%/*}; done
if [ -e "$existing" ] && [ ! -w "$existing" ]; then
  echo "$existing is not writable for user $(id -u), who runs this container." \
    "For a bind mount, run this on the host: sudo chown -R $(id -u):$(id -g) DIRECTORY." \
    "In Kubernetes, set fsGroup: $(id -g)" >&2
fi

# A new container has a new host name, so the ID in the volume comes first. It is passed as a flag, as it was at the
# first start, when it may have overridden a configuration file.
if [ ! -e "$data/node.json" ]; then
  NODE_ID=${NODE_ID:-$(hostname)}
elif [ -z "${NODE_ID:-}" ] && [ -r "$data/node.json" ]; then
  while IFS='"' read -r _ key _ value _; do
    case $key:$value in
      # Without the flag, rqd decodes the JSON escapes itself.
      *\\*) ;;
      node_id:*) NODE_ID=$value ;;
    esac
  done <"$data/node.json"
fi

fk=${ENABLE_FK:+-fk}
if is_off "${ENABLE_FK:-}"; then fk=-fk=false; fi

sleep "${START_DELAY:-0}"
name=$(hostname -f 2>/dev/null || hostname)
# The node listens on all addresses. Only rqd can tell whether its flags or its configuration file protect them.
export RQ_REQUIRE_AUTH=true
# The last occurrence of a flag wins.
exec rqd \
  ${NODE_ID:+-node-id "$NODE_ID"} \
  -http-addr "${HTTP_ADDR:-0.0.0.0:4001}" \
  -http-adv-addr "${HTTP_ADV_ADDR:-$name:4001}" \
  -raft-addr "${RAFT_ADDR:-0.0.0.0:4002}" \
  -raft-adv-addr "${RAFT_ADV_ADDR:-$name:4002}" \
  ${fk:+"$fk"} \
  ${extensions:+-extensions-path "${extensions%,}"} \
  "$@" "$data"
