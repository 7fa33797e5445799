#!/bin/sh
# Takes a backup, tests that it can be restored, and deletes old ones. Arguments go to rqctl backup create.
set -eu

# The volume rq-backups, or a URL like s3://BUCKET/backups/
location=/backups/

set -- --encrypt-to /etc/rq/backup.pub "$@" #if encrypted
rqctl backup create "$location" --compress=zstd --retries 5 "$@"
rqctl backup drill "$location" --fail-older-than 2d
rqctl backup prune "$location" --yes --keep-daily 14 --keep-weekly 8 --keep-monthly 12
