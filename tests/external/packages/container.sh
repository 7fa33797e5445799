#!/bin/bash
# Starts a command on the files of an image as a container does: as its first process, as user 1000, on files that
# nobody can write to but for those in the image's volumes: DATA and /tmp.
set -euo pipefail
root=$1 data=$2 host=$3
shift 3

mount --make-rprivate /
mount --bind "$root" "$root"
mount --bind "$data" "$root/rqlite/file"
mount --bind "$root/tmp" "$root/tmp"
# The mounts that a container engine adds to every image.
mkdir -p "$root/proc" "$root/dev"
mount -t proc proc "$root/proc"
for device in null zero full random urandom; do
  touch "$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
mount -o remount,bind,ro "$root"
ip link set lo up
ip address add "10.0.0.${host#rq}/32" dev lo
hostname "$host"
chroot=$(command -v chroot)
exec env --ignore-environment PATH=/bin "$chroot" --userspec=1000:1000 "$root" "$@"
