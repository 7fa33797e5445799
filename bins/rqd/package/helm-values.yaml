# Values for rqlite's Helm chart (https://rqlite.github.io/helm-charts), which then runs rq:
#   helm install rqlite rqlite/rqlite --values helm-values.yaml
# An existing release needs new volumes: rqctl runbook from-rqlite.
# Recovering from a lost quorum, and building an image with SQLite extensions: rqctl runbook lost-quorum-containers, rqctl manual install.

image:
  repository: registry.example.com/rq # where you have pushed the image
  tag: 0.13.0

replicaCount: 3

extraEnv:
  # rqctl needs temporary space. The chart mounts nothing at /tmp, and some container runtimes ignore an image's volumes.
  - {name: TMPDIR, value: /rqlite}
  # Every pod that can reach the Service has full access. Remove this when you add users: rqctl manual kubernetes
  - {name: RQ_ALLOW_ANONYMOUS, value: "true"}

securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]
