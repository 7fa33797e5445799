apiVersion: batch/v1
kind: CronJob
metadata: {name: rq-backup}
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # A job that cannot start must fail, or it would block all later ones.
      activeDeadlineSeconds: 43200
      template:
        spec:
          containers:
          - name: backup
            command: [sh, /etc/rq/backup.sh]
