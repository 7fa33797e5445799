#!/bin/sh
# The programs of the test project. Version 3 migrates the data, and then cannot serve it.
set -e
sql() { sqlite3 -cmd '.timeout 20000' /data/notes.db "$@"; }
pg() { psql --host db --username postgres --quiet --tuples-only --no-align --command "$1"; }

case ${PATH_INFO:-$1} in
  migrate)
    [ "$(sql 'PRAGMA user_version')" -le "$VERSION" ] || touch /data/downgraded
    sql "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes(n); PRAGMA user_version = $VERSION"
    [ -z "$USES_POSTGRES" ] || pg 'CREATE TABLE IF NOT EXISTS notes(n int)'
    echo "$VERSION" >>/data/migrations
    ;;
  serve)
    [ "$VERSION" != 3 ] || exit 3
    trap 'echo stopped >>/data/stops; exit' TERM
    dnsmasq --conf-file=/dev/null --pid-file --user=root --no-resolv --address=/wiki/192.0.2.99
    httpd -f -p 8080 -h /www &
    wait $!
    ;;
  idle)
    trap exit TERM
    sleep 1d &
    wait $!
    ;;
  database)
    [ -e "$PGDATA/PG_VERSION" ] || { initdb --no-sync --wal-segsize=1 && echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"; }
    exec postgres -h '*' -k /tmp -c recovery_init_sync_method=syncfs
    ;;
  /add/*)
    number=${PATH_INFO#/add/}
    echo "$number" | dd of="/uploads/$number" conv=fsync status=none
    sql "INSERT INTO notes VALUES ($number)"
    [ -z "$USES_POSTGRES" ] || pg "INSERT INTO notes VALUES ($number)"
    printf 'Content-Type: text/plain\r\n\r\nstored'
    ;;
  /all)
    printf 'Content-Type: text/plain\r\n\r\n'
    sql 'SELECT n FROM notes' | xargs
    find /uploads -type f -exec cat {} + | paste -s -d ' '
    [ -z "$USES_POSTGRES" ] || pg 'SELECT n FROM notes' | xargs
    echo end
    ;;
esac
