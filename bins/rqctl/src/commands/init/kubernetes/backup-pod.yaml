  image: "<IMAGE>"
  env:
  - {name: RQ_HOST, value: "https://rq-http:4001"}
  - {name: RQ_CA, value: /etc/rq/ca.pem}
  - {name: RQ_USER, value: backup}
  - {name: RQ_PASSWORD_FILE, value: /etc/rq/backup.password}
  - {name: RQ_IDENTITY, value: /etc/rq/backup.key} #if encrypted
  - {name: HOME, value: /tmp}
  envFrom: [{secretRef: {name: rq-store}}]
  securityContext:
    readOnlyRootFilesystem: true
    allowPrivilegeEscalation: false
    capabilities: {drop: [ALL]}
  volumeMounts:
  - {name: backups, mountPath: /backups}
  - {name: config, mountPath: /etc/rq, readOnly: true}
  - {name: tmp, mountPath: /tmp}
volumes:
- {name: backups, persistentVolumeClaim: {claimName: rq-backups}}
- {name: config, secret: {secretName: rq-backup, defaultMode: 0440}}
- {name: tmp, emptyDir: {}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
