#!/bin/sh
# Fails if the files beside this script would harm another cluster on this host. Changes nothing.
# Usage: check-host.sh SERVICE CONFIG-DIRECTORY DATA-DIRECTORY
service=$1 config=$2 data=$3
new=$(dirname "$0")

refuse() {
    printf '%s\n' "$@" >&2
    exit 1
}

# scp copies into a directory that already exists, and the files in that may be another cluster's.
for nested in "$new"/*/check-host.sh; do
    if [ -e "$nested" ]; then
        refuse "error: an earlier attempt has left $new on this host. Nothing was installed; repeat the command."
    fi
done

# Each secret identifies the cluster. Certificates do not, because they are renewed.
for secret in cluster.secret node.password node-replica.password; do
    if cmp -s "$new/$secret" "$config/$secret"; then
        exit 0
    fi
done

# The package's rqd.toml sets only the data directory.
is_packaged() {
    ! grep -Eqv '^(#.*|data-dir = ".*/var/lib/rq"|[[:space:]]*)$' "$1"
}

found=
for file in "$new"/*; do
    old=$config/${file##*/}
    if [ ! -f "$old" ] || cmp -s "$file" "$old"; then
        continue
    fi
    if [ "$old" != "$config/rqd.toml" ] || ! is_packaged "$old"; then
        found="$found
   $old"
    fi
done
if [ -e "$data/db.sqlite" ] || [ -e "$data/raft" ]; then
    found="$found
   $data/*"
fi
if [ -n "$found" ]; then
    refuse "error: the service $service on this host belongs to another cluster. Nothing was changed." \
        "To run both clusters, repeat rqctl init with --instance and a new --name." \
        "If the data is this cluster's, as after a reinstallation, first copy its cluster.secret to $config/." \
        "To replace a lost cluster, stop $service, remove these files, and repeat this command." \
        "Keep a copy of them: a backup.key is needed to restore that cluster's backups.$found"
fi

# After a reboot, two services with the same port would compete for it.
case $service in
    *@*) root=${config%/*} ;;
    *) root=$config ;;
esac
addresses() {
    sed -nE 's/^(http|raft)-addr = "(.*)"$/\2/p' "$1"
}
for other in "$root/rqd.toml" "$root"/*/rqd.toml; do
    if [ ! -f "$other" ] || [ "$other" = "$config/rqd.toml" ]; then
        continue
    fi
    if taken=$(addresses "$other" | grep -m 1 -xF "$(addresses "$new/rqd.toml")"); then
        refuse "error: $other on this host already has the address $taken. Nothing was changed." \
            "Repeat rqctl init with --instance and other ports, as in HOST:PORT."
    fi
done
