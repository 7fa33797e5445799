# Three nodes on one machine, to try a cluster: docker compose up
# Anyone who can reach a node has full access, so port 4001 is published only on localhost. Before you expose it,
# replace RQ_ALLOW_ANONYMOUS with -auth, -join-as and -cluster-secret-file: rqctl manual security

name: rq

x-node: &node
  image: rq:${RQ_VERSION:-0.13.0}
  command: ["-bootstrap-expect", "3", "-join", "rq1:4002,rq2:4002,rq3:4002"]
  environment:
    RQ_ALLOW_ANONYMOUS: "true"
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: ["CMD", "rqctl", "--host", "localhost:4001", "health"]
    interval: 5s
    start_period: 2m

services:
  rq1:
    <<: *node
    hostname: rq1
    ports: ["127.0.0.1:4001:4001"]
    volumes: ["rq1:/rqlite/file"]
  rq2:
    <<: *node
    hostname: rq2
    volumes: ["rq2:/rqlite/file"]
  rq3:
    <<: *node
    hostname: rq3
    volumes: ["rq3:/rqlite/file"]

volumes:
  rq1:
  rq2:
  rq3:
