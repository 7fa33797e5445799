# A part of a pod's spec: an application on a mount that runs as a sidecar. See: rqctl manual mount
initContainers:
- name: mount
  image: registry.example.com/rq:0.13.0
  restartPolicy: Always
  args: [rqctl, mount, /mnt/rq/db, --host=rq-http:4001, --owner=1000, --cache-dir=/cache]
  securityContext: {privileged: true, runAsUser: 0}
  startupProbe:
    exec: {command: [ls, /mnt/rq/db/app.db-shm]}
    periodSeconds: 2
    failureThreshold: 1800
  volumeMounts:
  - {name: mount, mountPath: /mnt/rq, mountPropagation: Bidirectional}
  - {name: cache, mountPath: /cache}
containers:
- name: app
  image: registry.example.com/app
  securityContext: {runAsUser: 1000}
  volumeMounts:
  - {name: mount, mountPath: /mnt/rq, mountPropagation: HostToContainer}
volumes:
- {name: mount, emptyDir: {}}
- {name: cache, emptyDir: {}}
