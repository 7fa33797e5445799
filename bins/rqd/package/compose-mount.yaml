# An application on a mount of the three nodes: APP_IMAGE=my-app docker compose -f compose-mount.yaml up
# The application's database is /mnt/rq/db/app.db. The host must run Linux.
#
# The mount reaches the application through a directory of the host, which Compose cannot create. The default is /var/local,
# which exists and is usually empty. Both containers see all of it, so set RQ_SHARED_DIR if it holds other files.

name: rq

include: [compose.yaml]

services:
  mount:
    image: rq:${RQ_VERSION:-0.13.0}
    command: ["rqctl", "mount", "/mnt/rq/db", "--host", "rq1:4001,rq2:4001,rq3:4001", "--owner", "1000", "--cache-dir", "/rqlite/file/cache"]
    user: "0"
    devices: [/dev/fuse]
    cap_add: [SYS_ADMIN]
    security_opt: ["apparmor:unconfined"]
    volumes: ["${RQ_SHARED_DIR:-/var/local}:/mnt:rshared", "cache:/rqlite/file"]
    restart: unless-stopped
    depends_on:
      rq1: {condition: service_healthy}
      rq2: {condition: service_healthy}
      rq3: {condition: service_healthy}
    healthcheck:
      test: ["CMD", "ls", "/mnt/rq/db/app.db-shm"]
      interval: 2s
      start_period: 1h
  app:
    image: ${APP_IMAGE:?set it to the image of your application}
    # Unlike root, this user cannot replace the placeholder while nothing is mounted.
    user: "1000"
    volumes: ["${RQ_SHARED_DIR:-/var/local}:/mnt:rslave"]
    restart: unless-stopped
    depends_on:
      # Compose restarts the application only after its own commands, not after a crash of the mount.
      mount: {condition: service_healthy, restart: true}

volumes:
  cache:
