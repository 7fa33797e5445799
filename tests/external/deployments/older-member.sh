#!/bin/bash
# A member that runs the older rqd in $1 is reached directly, and never runs a request that is meant for another.
# shellcheck source=common.sh
source "$(dirname "$0")/common.sh"

"$1" -raft-election-timeout 3s -node-id old -http-addr 127.0.0.1:4011 -raft-addr 127.0.0.1:4012 old >old.log 2>&1 &
eventually rqctl health --host 127.0.0.1:4011
rqd -raft-election-timeout 3s -node-id new -http-addr 127.0.0.1:4021 -raft-addr 127.0.0.1:4022 -join 127.0.0.1:4012 new >new.log 2>&1 &
for port in 4011 4021; do
  export RQ_HOST=127.0.0.1:$port
  eventually has_voters 2
  rqctl snapshot reap --node old
  rqctl snapshot reap --node new
done
fails_with 'before 0.5.0' rqctl api GET /relay/old/status
fails_with 'no such' rqctl api POST /relay/new/snapshot --host 127.0.0.1:4011
