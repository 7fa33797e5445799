#!/bin/bash
# Executes man/kubernetes.md and the runbook for a lost quorum. Runs under with-kubernetes.sh.
# shellcheck source=common.sh
source "$(dirname "$0")/common.sh"
# Refuse to touch any other cluster.
test "$KUBECONFIG" = "$STATE/kubeconfig"
trap '[ $? = 0 ] || { kubectl get pods,pvc --all-namespaces; kubectl -n rq-prod logs -l app=rq --prefix --tail 30; }' EXIT

# A volume takes the place of the bucket. This machine sees it at the same path as the pods.
archive=/var/lib/volumes/shared

create() {
  local image
  image=$(ctr image list --quiet | grep /rq:)
  ctr image tag "$image" "registry.example.com/${image##*/}"
  eval "$(block kubernetes 'rqctl init' | sed "s|s3://my-bucket/prod|$archive|")"
  echo AWS_REGION=from-store-env >>prod/kubernetes/store.env
  kubectl create namespace rq-prod --save-config
  kubectl label namespace rq-prod pod-security.kubernetes.io/enforce=restricted
  follow kubernetes 'kubectl apply -k'
  prints from-store-env kubectl -n rq-prod exec rq-0 -- sh -c set
  eventually prints '^1$' kubectl -n rq-prod get pdb rq -o 'jsonpath={.status.disruptionsAllowed}'
}

connect() {
  while sleep 0.5; do follow kubernetes port-forward || true; done >forward.log 2>&1 &
  eventually rqctl doctor --profile prod
  follow kubernetes 'rqctl doctor'
  has_voters 3
}

back_up_and_restore() {
  follow kubernetes 'create job'
  rqsh -c "INSERT INTO notes VALUES ('later')"
  follow kubernetes 'restore run'
  has_notes hello
}

# Whether all nodes have the certificate of the local directory.
has_current_certificates() {
  local end
  end=$(date -u +%FT%TZ -d "$(openssl x509 -in prod/kubernetes/node.pem -noout -enddate | cut -d= -f2)")
  test "$(rqctl tls show | grep -c "CN=rq .*$end")" = 3
}

renew() {
  follow kubernetes 'tls renew'
  eventually has_current_certificates
  eventually rqsh --user reports --password-file reports.password -c 'SELECT * FROM notes'
}

restart_under_load() {
  local address client
  address=$(kubectl -n rq-prod get service rq-http -o 'jsonpath={.spec.clusterIP}')
  rqsh -c 'CREATE TABLE requests (number)'
  until [ -e restarted ]; do
    curl --silent --show-error --max-time 30 --cacert prod/ca.pem --user "app:$(cat prod/app.password)" \
      --resolve "rq-http.rq-prod.svc:4001:$address" https://rq-http.rq-prod.svc:4001/db/execute \
      --json '["INSERT INTO requests VALUES (1)"]' --write-out '\n' || true
    sleep 0.1
  done >responses 2>&1 &
  client=$!
  follow kubernetes 'rollout restart'
  touch restarted
  wait $client
  echo "$(grep -c rows_affected responses) writes succeeded"
  if grep -v rows_affected responses; then return 1; fi
  eventually has_voters 3
}

scale() {
  follow kubernetes 'node wait rq-3' 'node remove'
  eventually has_voters 3
}

volume_of() { kubectl -n rq-prod get pvc "$1" -o 'jsonpath={.spec.volumeName}'; }

replace_volume() {
  local before
  before=$(volume_of data-rq-2)
  follow kubernetes 'delete pod rq-2'
  test "$(volume_of data-rq-2)" != "$before"
  eventually has_voters 3
}

lost_quorum() {
  kubectl -n rq-prod delete pvc data-rq-1 data-rq-2 --wait=false
  kubectl -n rq-prod delete pod rq-1 rq-2
  follow runbooks/lost-quorum-containers NS=rq-prod --replicas=0 'kind: Pod' --copy-to --replicas=3
  eventually has_voters 3
  has_notes hello
  rqctl status
  follow runbooks/lost-quorum-containers 'backup.sh --force'
  kubectl -n rq-prod delete job first-backup
  follow kubernetes 'create job'
}

run_parts create connect back_up_and_restore renew restart_under_load scale replace_volume lost_quorum
