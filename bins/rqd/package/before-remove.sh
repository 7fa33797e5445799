#!/bin/sh
# Runs before the package's files are removed. The service keeps running during an upgrade. The data and the user are never deleted.
set -e

case "$1" in
  remove | 0) # Debian passes "remove"; RPM passes the number of versions that remain installed.
    if [ -d /run/systemd/system ]; then
      systemctl stop 'rq-app@*.service' 'rq-mount@*.service' 'rq-watch@*.service'
      systemctl stop 'rqd@*.service'
      systemctl --quiet disable rq-app@.service rq-mount@.service rq-watch@.service rqd@.service
      for unit in /etc/systemd/system/rq-app@?*.service; do
        [ ! -f "$unit" ] || systemctl --quiet disable "${unit##*/}"
      done
      systemctl --quiet disable --now rqd
    fi
    ;;
esac
