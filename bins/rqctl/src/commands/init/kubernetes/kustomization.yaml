# After applying storage.yaml, create or update the cluster with: kubectl apply -k DIRECTORY
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: "<NAMESPACE>"
resources: [nodes.yaml, backups.yaml]

# With fixed names, new certificates and users reach the pods without a restart.
generatorOptions: {disableNameSuffixHash: true}
secretGenerator:
- name: rq
  files:
  - rqd.toml
  - ca.pem
  - node.pem
  - node.key
  - node.password
  - users.json
  - cluster.secret
  - backup.key #if encrypted
  - backup.pub #if encrypted
- name: rq-backup
  files:
  - backup.sh
  - ca.pem
  - backup.password
  - backup.key #if encrypted
  - backup.pub #if encrypted
- name: rq-store
  envs: [store.env]
