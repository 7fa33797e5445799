#!/bin/bash
# Uses a cluster through a configuration of man/proxies.md. The arguments are haproxy or nginx, and api or console.
# shellcheck source=common.sh
source "$(dirname "$0")/common.sh"
proxy=$1
scenario=$2
url=https://rq.example.com
declare -A node_process

start_cluster() {
  local host
  # Only this scenario's mount namespace sees these names.
  printf '127.0.0.%s\n' '1 localhost rq.example.com' '11 db1' '12 db2' '13 db3' >hosts
  mount --bind hosts /etc/hosts
  rqctl init db1 db2 db3 --data-dir data --quiet
  [ "$proxy" = haproxy ] || follow proxies 'tls issue'
  for host in db1 db2 db3; do
    # The long timeouts keep a busy machine from causing elections.
    rqd -config prod/$host/rqd.toml -http-addr $host:4001 -raft-addr $host:4002 -record-changes \
      -raft-heartbeat-timeout 4s -raft-election-timeout 4s >$host.log 2>&1 &
    node_process[$host]=$!
  done
  RQ_PROFILE=prod eventually rqctl health --all --sync
}

# Prints the manual's configuration, with its files in this directory.
configuration() { block proxies db1:4001 "$proxy" | sed "s|/etc/rq-proxy|$PWD/files|"; }

start_haproxy() {
  configuration >haproxy.cfg
  haproxy -q -n 200 -f haproxy.cfg &
  proxy_process=$!
}

start_nginx() {
  local kind
  {
    echo "daemon off; master_process off; pid $PWD/nginx.pid; events {} http { access_log off;"
    for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $PWD/$kind;"; done
    configuration
    echo '}'
  } >nginx.conf
  nginx -e stderr -c "$PWD/nginx.conf" &
}

start_proxy() {
  mkdir files public
  rqctl tls create-ca --dir public --quiet
  rqctl tls issue rq.example.com --dir public --quiet
  cat public/rq.example.com.{pem,key} >files/proxy.pem
  cp prod/ca.pem files
  "start_$proxy"
  # Without the profile, the tools do not trust the nodes, and so cannot bypass the proxy.
  rqctl profile remove prod
  export RQ_HOST=$url RQ_USER=admin RQ_PASSWORD_FILE=$PWD/prod/admin.password RQ_CA=$PWD/public/ca.pem
  eventually has_voters 3
}

# PATH OPTION...: sends a request through the proxy.
request() { curl -sS --fail --cacert "$RQ_CA" -u "admin:$(cat "$RQ_PASSWORD_FILE")" "$url$1" "${@:2}"; }

run_a_transaction() {
  rqsh -c "CREATE TABLE notes (text); BEGIN; INSERT INTO notes VALUES ('first'); SELECT * FROM notes; COMMIT"
  has_notes first
}

check_origins() {
  prints results request /db/execute -H "Origin: $url" -d '["CREATE TABLE files (content)"]'
  fails_with 403 request /db/execute -H 'Origin: https://other.example.com' -d '["DROP TABLE files"]'
}

# The stream never ends, so a proxy that buffers responses would not deliver the event.
stream_changes() {
  local subscriber
  request '/db/changes?since=1&tables=notes' --no-buffer --max-time 300 >changes 2>&1 &
  subscriber=$!
  rqsh -c "INSERT INTO notes VALUES ('second')"
  eventually grep -q second changes
  kill $subscriber
}

# The upload exceeds nginx's default limit of 1 MB.
back_up_and_restore() {
  rqsh -c 'INSERT INTO files VALUES (randomblob(3000000))'
  rqctl backup create backup.sqlite
  rqsh -c 'DELETE FROM notes'
  rqctl restore run backup.sqlite --confirm "$(rqctl api GET /status --jq .store.cluster_id)"
  has_notes 'first\+second'
}

# A client gives up on a write that waits for the write lock. No write may commit after the check has missed it.
settle_an_abandoned_write() {
  local check='/db/query?level=strong&q=SELECT+count(*)+FROM+orders' settled
  rqsh -c 'CREATE TABLE orders (id)'
  request /v3/pipeline -d '{"requests": [{"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}}]}'
  request /db/execute --max-time 1 -d '["INSERT INTO orders VALUES (1)"]' || true
  settled=$(request "$check")

  # This write ends once the idle transaction has lost the lock.
  eventually prints results request /db/execute -d '["DELETE FROM orders WHERE id = 2"]'
  [ "$(request "$check")" = "$settled" ]
}

# Each write must succeed at once, although the proxy has not yet noticed the failure.
lose_a_follower() {
  local follower=db1 text
  [ "$(rqctl leader show -o name)" != db1 ] || follower=db2
  kill -9 "${node_process[$follower]}"
  wait "${node_process[$follower]}" || true
  for text in a b c d; do
    prints rows_affected request /db/execute -d "[[\"INSERT INTO notes VALUES (?)\", \"$text\"]]"
  done
  has_notes 'first\+second\+a\+b\+c\+d'
}

# Loses a second node, and adds the manual's backend for that case.
read_without_a_quorum() {
  [ "$proxy" = haproxy ] || return 0
  local addition leader
  addition=$(block proxies running_nodes haproxy | sed "s|/etc/rq-proxy|$PWD/files|")
  { sed "/default_backend/a $(head -n 1 <<<"$addition")" haproxy.cfg && tail -n +2 <<<"$addition"; } >stale.cfg
  leader=$(rqctl leader show -o name)
  kill -9 "${node_process[$leader]}"
  eventually fails_with 503 request '/db/query?level=none&q=SELECT+1'

  kill "$proxy_process"
  wait "$proxy_process" || true
  haproxy -q -n 200 -f stale.cfg &
  # HAProxy counts a node as ready until its first check has failed.
  sleep 3
  eventually prints second request '/db/query?level=none&q=SELECT+text+FROM+notes'
  fails_with 503 request /readyz
}

# Each request of the browser may reach another node.
use_the_console() {
  CONSOLE=$url/console/ CONSOLE_USER=admin CONSOLE_PASSWORD=$(cat "$RQ_PASSWORD_FILE") \
    node --test --test-reporter=spec "$repository/tests/external/console/smoke.js"
}

run_parts start_cluster start_proxy
if [ "$scenario" = console ]; then
  run_parts use_the_console
else
  run_parts run_a_transaction check_origins stream_changes back_up_and_restore settle_an_abandoned_write \
    lose_a_follower read_without_a_quorum
fi
