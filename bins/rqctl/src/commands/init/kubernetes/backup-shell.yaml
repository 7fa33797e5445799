# A temporary pod with the volume and the settings of the backup job. Start it with kubectl apply -f.
apiVersion: v1
kind: Pod
metadata: {name: rq-backup-shell, namespace: "<NAMESPACE>"}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: shell
    command: [sleep, "14400"]
