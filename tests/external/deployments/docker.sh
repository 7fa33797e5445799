#!/bin/bash
# Operates the image in $IMAGE_FILE, the Dockerfile and both Compose files, on a test machine with an engine of its own.
# The argument names the scenario, which is a function of this script.
# The working directory has older/rqd, and sqlite3 in application/root.
# shellcheck source=common.sh
source "$(dirname "$0")/common.sh"
package=$repository/bins/rqd/package
test -e /run/own-engine.json

load_image() {
  image=$(docker load --input "$IMAGE_FILE" | sed -n 's/^Loaded image: //p')
}

build_older_image() {
  printf 'FROM %s\nCOPY rqd /bin/\n' "$image" >older/Dockerfile
  docker build --quiet --tag rq:older older
}

build_application_image() {
  # The application keeps one connection, and logs what it reads.
  cat >application/root/run.sh <<'END'
while echo 'SELECT text FROM notes;'; do sleep 0.2; done | /usr/bin/sqlite3 /mnt/rq/db/app.db
END
  printf 'FROM %s\nCOPY root /\nSTOPSIGNAL SIGKILL\nCMD ["sh", "/run.sh"]\n' "$image" >application/Dockerfile
  docker build --quiet --tag application application
}

create_notes() { rqsh -c "CREATE TABLE notes (text); INSERT INTO notes VALUES ('first')"; }

# CONTAINER COMMAND...: restores a backup in a container, replaces the container with the command, and undoes the restore.
restore_and_undo() {
  local undo
  docker exec "$1" rqctl profile set here --host localhost:4001
  docker exec "$1" rqctl backup create /tmp/backup.sqlite
  rqsh -c "INSERT INTO notes VALUES ('second')"
  fails_with 'first backed up to /rqlite/file/' docker exec "$1" rqctl restore run /tmp/backup.sqlite --profile here
  prints 'To undo' docker exec "$1" rqctl restore run /tmp/backup.sqlite --profile here --confirm here
  undo=$(sed -n 's/^To undo: //p' <<<"$printed")
  has_notes first
  "${@:2}"
  docker exec "$1" sh -c "$undo --confirm here"
  has_notes 'first\+second'
}

replace_container() {
  docker stop rq
  docker rm --volumes rq
  follow install 'docker run'
  eventually prints "^$node_id\$" rqctl leader show -o name
  eventually prints "$(docker exec rq hostname):4002" rqctl node list
  eventually prints " $node_id +leader +rq " rqctl status
}

# Leaves a stopped container with two notes and a profile in its volume.
prepare_container() {
  follow install 'docker run'
  eventually rqctl health
  node_id=$(docker exec rq hostname)
  create_notes
  rqsh -c "INSERT INTO notes VALUES ('second')"
  docker exec rq rqctl profile set here --host localhost:4001
  docker stop rq
}

single_container() {
  build_older_image
  eval "$(block install 'docker run' | sed "s/$image/rq:older/")"
  eventually rqctl health
  node_id=$(docker exec rq hostname)
  create_notes
  replace_container
  restore_and_undo rq replace_container
  docker stop rq
  fails_with 'belongs to node id' docker run --rm -v rq-data:/rqlite/file -e NODE_ID=other -e RQ_ALLOW_ANONYMOUS=true "$image"
  fails_with RQ_ALLOW_ANONYMOUS=true docker run --rm -v rq-data:/rqlite/file "$image"
}

volumes_that_root_owns() {
  prepare_container
  mkdir -m 755 bound
  fails_with 'chown -R 1000:1000' docker run --rm -v "$PWD/bound:/rqlite/file" "$image"
  # As in rqlite's Helm chart, the data directory is the root of a volume that only its group may write to.
  docker cp rq:/rqlite/file/data chart
  chown -R 10050:10050 chart
  chown 0 chart
  chmod 2775 chart
  mkdir -m 700 chart/lost+found
  prints lost-quorum-containers docker run --rm --user 10050:10050 -v "$PWD/chart:/volume" "$image" \
    rqctl recover run --data-dir /volume --copy-to /volume/copy --raft-addr moved:4002 --confirm "$node_id"
  cmp chart/db.sqlite chart/copy/db.sqlite
}

# Copies the Compose files, and gives their nodes the election timeout of all tests.
prepare_compose() {
  cp "$package"/compose*.yaml .
  sed -i 's/"-bootstrap-expect"/"-raft-election-timeout=3s", &/' compose.yaml
  grep -q election-timeout compose.yaml
  export COMPOSE_FILE=$PWD/compose.yaml
}

start_compose() {
  docker compose up --detach "$@"
  eventually has_voters 3
  eventually rqctl health --all --sync
}

compose_cluster() {
  local service
  build_older_image
  prepare_compose
  RQ_VERSION=older docker compose up --detach
  eventually prints '3 of 3 voters' docker compose exec rq1 rqctl status
  create_notes
  for service in rq3 rq2 rq1; do
    docker compose up --detach $service
    eventually docker compose exec $service rqctl health --all --sync
  done
  start_compose --no-recreate
  restore_and_undo rq-rq1-1 start_compose --force-recreate --renew-anon-volumes rq1
}

# Starts three nodes, and stores two notes.
prepare_cluster() {
  prepare_compose
  start_compose
  create_notes
  rqsh -c "INSERT INTO notes VALUES ('second')"
  eventually prints '^2$' rqsh --level none -c 'SELECT count(*) FROM notes'
}

lost_quorum() {
  prepare_cluster
  docker rm --force rq-rq2-1 rq-rq3-1
  docker volume rm rq_rq2 rq_rq3
  fails_with lost-quorum-containers docker compose exec rq1 rqctl recover run --data-dir /rqlite/file/data
  follow runbooks/lost-quorum-containers 'compose down' '--confirm rq1' 'compose up'
  eventually has_voters 3
  has_notes 'first\+second'
}

compose_mount() {
  local sqlite=(docker exec rq-app-1 /usr/bin/sqlite3 -cmd '.timeout 60000' /mnt/rq/db/app.db)
  build_application_image
  prepare_cluster
  export COMPOSE_FILE=$PWD/compose-mount.yaml APP_IMAGE=application
  mount -t tmpfs --make-shared empty /var/local
  docker compose up --detach
  rqctl backup create mounted.sqlite
  "${sqlite[@]}" "INSERT INTO notes VALUES ('mounted')"
  has_notes 'first\+second\+mounted'
  local confirmation
  confirmation=--confirm=$(rqctl api GET /status --jq .store.cluster_id)
  prints 'To undo' rqctl restore run mounted.sqlite "$confirmation"
  eventually prints '^2$' "${sqlite[@]}" 'SELECT count(*) FROM notes'
  eval "$(sed -n 's/^To undo: //p' <<<"$printed") $confirmation"
  eventually prints '^mounted$' docker logs --tail 3 rq-app-1
  # A new mount propagates into the running application's container.
  docker kill rq-mount-1
  docker start rq-mount-1
  eventually prints '^3$' "${sqlite[@]}" 'SELECT count(*) FROM notes'
  docker compose down --timeout 1
}

# The base images are local, and their cargo only copies the programs under test.
dockerfile() {
  prepare_container
  mkdir bases source
  printf '#!/bin/sh\nmkdir -p target/release && cp /bin/rqd /bin/rqctl /bin/rqsh target/release\n' >bases/cargo
  chmod +x bases/cargo
  printf 'FROM %s\nUSER 0\nCOPY cargo /bin/\n' "$image" >bases/Dockerfile
  docker build --quiet --tag builder bases
  mkdir base
  docker export rq | tar -x -C base --exclude 'bin/rq*' --exclude bin/docker-entrypoint.sh --exclude rqlite
  for program in chmod chown ln; do ln -s busybox base/bin/$program; done
  tar -c -C base . | docker import - base
  cp -a "$repository"/{.cargo,.dockerignore,Cargo.*,LICENSE,README.md,bins,crates,man} source
  install -D "$repository/tests/Cargo.toml" source/tests/Cargo.toml
  (cd source && eval "$(block install 'docker build') --quiet --build-arg BUILD_IMAGE=builder --build-arg BASE_IMAGE=base")
  replace_container
  has_notes 'first\+second'
  prints '^1000$' docker exec rq id -u
  prints '^rq$' docker exec rq id -un
  docker exec --env TZ=Europe/Berlin rq rqd -check /tmp/zone
  docker exec rq rqctl status --profile here
}

run_parts load_image "$1"
