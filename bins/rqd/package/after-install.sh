#!/bin/sh
# Runs after the package was installed or upgraded, and may run again at any time.
set -e

if ! getent group rq >/dev/null; then
  groupadd --system rq
fi
if ! getent passwd rq >/dev/null; then
  useradd --system --gid rq --home-dir /var/lib/rq --no-create-home --shell /usr/sbin/nologin rq
fi

# The configuration may hold secrets, and an upgrade keeps the modes of existing files and of the copies that it saves.
# systemd reads the environment as root.
for file in /etc/default/rqd /etc/default/rqd.dpkg-old /etc/default/rqd.rpmsave; do
  if [ -f "$file" ]; then
    chmod o= "$file"
  fi
done
# The node reads its settings as the user rq. A file that the operator has restricted in another way is left alone.
file=/etc/rq/rqd.toml
if [ -f "$file" ]; then
  case $(stat --dereference --format=%A:%G "$file") in
    ???????r??:* | ????r?????:root)
      chgrp rq "$file"
      chmod g=r,o= "$file"
      ;;
  esac
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # A cluster is upgraded one node at a time, so the restart is left to the operator.
  systemctl list-units --state=active --plain --no-legend rqd.service 'rqd@*.service' | while read -r unit _; do
    unit=${unit%.service}
    echo "$unit is still running the previous version; to start the new one: systemctl restart $unit"
  done
fi
