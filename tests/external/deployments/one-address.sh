#!/bin/bash
# Runs the commands of rqctl and rqsh through a load balancer. Packets to the advertised HTTP addresses are dropped.
#
#   database       a cluster without TLS or users; each request reaches another node
#   applications   a cluster from rqctl init --apps; each connection reaches another node
# shellcheck source=common.sh
source "$(dirname "$0")/common.sh"
kind=$1

start_cluster() {
  local number mode=http flags
  ip link add void up type veth peer void-end
  ip link set void-end up
  ip address add 192.0.2.200/24 dev void
  if [ "$kind" = applications ]; then
    mode=tcp
    rqctl init --apps 1=127.0.0.1:4011 2=127.0.0.1:4021 3=127.0.0.1:4031 --quiet
    export RQ_HOST=https://127.0.0.1:4001 RQ_USER=admin RQ_PASSWORD_FILE=$PWD/apps/admin.password RQ_CA=$PWD/apps/ca.pem
  fi
  printf 'listen rq\n bind 127.0.0.1:4001\n mode %s\n balance roundrobin\n maxconn 200\n' $mode >haproxy.cfg
  for number in 1 2 3; do
    ip neighbour add 192.0.2.$number lladdr 02:00:00:00:00:01 dev void
    echo " server node$number 127.0.0.1:40${number}1" >>haproxy.cfg
    flags=(-node-id "$number" -http-addr "127.0.0.1:40${number}1" -raft-addr "127.0.0.1:40${number}2"
      -bootstrap-expect 3 -join '127.0.0.1:4012,127.0.0.1:4022,127.0.0.1:4032' "node$number")
    [ "$kind" = database ] || flags=(-config "apps/$number/rqd.toml")
    # The long timeouts keep a busy machine from causing elections.
    rqd -http-adv-addr 192.0.2.$number:4001 -archive "$PWD/archive" -raft-heartbeat-timeout 4s -raft-election-timeout 4s \
      "${flags[@]}" >node$number.log 2>&1 &
  done
  haproxy -q -n 200 -f haproxy.cfg &
  eventually has_voters 3
  eventually rqctl health --all --sync
}

inspect() {
  rqctl status
  rqctl version
  rqctl auth check
  rqctl node list
  rqctl leader show
  eventually prints 'applied_index +[0-9]' rqctl node show 2
  eventually prints 'ok +disk' rqctl doctor --fail-on critical
  prints '^3$' rqctl api GET /relay/3/status --jq .store.node_id
  prints 'ncidents? from' rqctl report
  rqctl diag bundle diagnostics.tar
  rqctl snapshot create --node 2
  rqctl snapshot reap --node 3
  if [ "$kind" = applications ]; then
    eventually prints '192.0.2.3:4001 +CN=3 ' rqctl tls show
  else
    fails_with 'no host presented' rqctl tls show
  fi
}

write_rows() {
  rqsh -c "CREATE TABLE notes (text); BEGIN; INSERT INTO notes VALUES ('first'); SELECT * FROM notes; COMMIT"
  echo $'text\nimported' >rows.csv
  rqsh -c '.import rows.csv imported --create'
  rqctl load rows.csv --table notes
  rqsh -c 'DELETE FROM notes' -c '.undo --yes' -c '.writes notes'
  rqctl batch 'UPDATE notes SET text = trim(text)' --yes
  rqctl shrink --yes
  rqsh -c "UPDATE notes SET text = 'wrong'"
  rqctl undo "$(rqctl history --limit 1 -o name)" --yes
  has_notes 'first\+imported'
}

use_shell() {
  local command number
  for command in .status .nodes .leader '.ready --all --sync' '.diff SELECT 1' .tables .schema .conninfo \
    '.snapshot --node 1' .reap .expvar .extensions .dump '.backup shell.sqlite --node 2' '.sysdump system.txt'; do
    rqsh -c "$command" >/dev/null
  done
  for number in 1 2 3; do grep -q "\"node_id\": \"$number\"" system.txt; done
}

# An idle transaction expires, so a slow machine may need several attempts.
begin_and_abort() {
  rqctl api POST /v2/pipeline --data '{"requests": [{"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}}]}' &&
    rqctl transaction abort "$(rqctl transaction list -o name | tail -n 1)" --yes
}

back_up_and_restore() {
  local cluster
  cluster=$(rqctl api GET /status --jq .store.cluster_id)
  mkdir backups
  rqctl backup create backups/ --node 3
  rqctl backup list backups/
  rqctl backup show shell.sqlite
  rqctl backup verify backups/
  rqctl backup drill backups/
  rqctl backup pin backups/
  rqctl backup unpin backups/
  rqctl backup prune backups/ --keep-last 1 --yes
  rqctl restore plan backups/
  prints 'on nodes? [123]' rqctl restore run backups/ --confirm "$cluster"
  eval "$(sed -n 's/^To undo: //p' <<<"$printed") --confirm $cluster"
  fails_with 'single' rqctl boot shell.sqlite --confirm "$cluster"
}

use_archive() {
  eventually rqctl archive show
  rqctl archive points
  eventually rqctl archive verify archive --quick
  rqctl archive find --until 'SELECT 1'
  rqctl archive hold archive kept --at latest
  rqctl archive unhold archive kept --yes
  rqctl archive prune archive --keep 1d,7d,30d --dry-run
  rqctl archive release archive --dry-run
}

terminal() { tmux -u -S "$PWD/tmux.socket" -f /dev/null "$@"; }
screen_shows() { eventually prints "$1" terminal capture-pane -p; }

start_endless_read() {
  fails_with 'cancelled' rqsh -c 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n' &
  eventually prints 'rqsh, 127.0.0.1' rqctl query list
}

watch_activity() {
  prints 'FROM notes' rqctl query stats --limit 0
  start_endless_read
  rqctl query cancel "$(rqctl query list -o name | head -n 1)" --yes
  wait $!
  terminal new-session -d -x 80 -y 24 'stty -g >modes; rqctl top && stty -g | cmp modes && echo restored; sleep 200'
  screen_shows 'leader, 3 of 3'
  terminal send-keys t s
  screen_shows 'since the nodes started, by runs'
  eventually rqctl leader stepdown --yes
  start_endless_read
  screen_shows 'read .*rqsh, 127.0.0.1 +WITH n'
  terminal send-keys Tab Enter
  screen_shows 'RECURSIVE STEP'
  terminal send-keys Space c n c
  screen_shows 'Cancel read .*y/N'
  kill -0 $!
  terminal send-keys y
  wait $!
  terminal send-keys q
  screen_shows '^restored'
  terminal kill-server
}

serve_database() {
  local host hosts=()
  write_rows
  watch_activity
  rqctl history show "$(rqctl history --limit 1 -o name)"
  rqctl history forget --until '1 hour ago' --confirm history
  fails_with 'notes lost 2 rows' rqctl rehearse -- rqsh -c 'DELETE FROM notes'
  eventually rqctl diff --exit-code
  eventually begin_and_abort
  rqctl bench --interactive -c 1 --duration 1s --yes
  # The exit code is a verdict on this machine's speed.
  prints 'durable insert' sh -c 'rqctl bench check || true'
  for host in a b; do
    mkdir $host
    rqctl mount $host --exclusive --lease 20s --cache-dir cache-$host -- \
      sh -c "sqlite3 -cmd '.timeout 60000' $host/app.db 'SELECT * FROM notes' && touch $host.ran; exec sleep 900" &
    hosts+=($!)
    eventually test -e a.ran
  done
  eventually rqctl handover --yes
  eventually test -e b.ran
  kill "${hosts[@]}"
  wait "${hosts[@]}" || true
}

serve_applications() {
  local host hosts=()
  rqctl app create wiki --size 16MB --yes
  rqctl app resize wiki 20MB --yes
  rqctl app set-local wiki cache --yes
  for host in a b; do
    mkdir $host
    rqctl app run wiki $host --lease 20s --cache-dir cache-$host -- \
      sh -c "echo $host >>$PWD/$host/page; sync $PWD/$host/page; touch $PWD/$host.ran; exec sleep 900" &
    hosts+=($!)
    eventually test -e a.ran
  done
  eventually rqctl app handover wiki --yes
  rqctl app restart wiki --yes
  rqctl app stop wiki --yes
  rqctl app start wiki --yes
  prints wiki rqctl app list
  kill "${hosts[@]}"
  wait "${hosts[@]}" || true
  prints '^a$' rqctl app exec wiki a --lease 20s --yes -- cat "$PWD/a/page"
  rqctl app export wiki --to wiki.tar
  rqctl backup create wiki.sqlite
  rqctl app restore wiki --from wiki.sqlite --as copy --yes
  rqctl app remove copy --confirm copy
  eventually rqctl app forget wiki --yes
}

change_members() {
  fails_with 'is not stopped at entry' rqctl recover skip 1 --confirm 1
  fails_with 'another SQLite version' rqctl recover apply 1 --confirm 1
  eventually rqctl recover repair --from 1 --confirm 1
  eventually rqctl leader stepdown --yes
  eventually rqctl leader transfer 3 --yes
  eventually rqctl node drain 3 --yes
  eventually rqctl node drain 3 --hold 1h --yes
  rqctl node resume 3
  rqctl node roll --dry-run -- echo '{id}'
  rqctl node demote 3 --confirm 3
  rqctl node wait 3 --for replica,caught-up
  eventually rqctl node promote 3 --yes
  rqctl node add 3
  eventually has_voters 3
  # Now the only reachable node is the one that is removed.
  local host=${RQ_HOST:-127.0.0.1:4001}
  rqctl node remove 3 --confirm 3 --host "${host/4001/4031}"
}

run_parts start_cluster inspect "serve_$kind" use_shell back_up_and_restore use_archive change_members
