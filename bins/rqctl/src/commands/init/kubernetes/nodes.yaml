# Gives each pod its host name. Nodes must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata: {name: rq}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rq}
  ports: [{name: raft, port: 4002}]
---
# Applications connect to https://rq-http.<NAMESPACE>.svc:4001.
apiVersion: v1
kind: Service
metadata: {name: rq-http}
spec:
  selector: {app: rq}
  ports: [{name: https, port: 4001}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rq}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: rq}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rq}
spec:
  serviceName: rq
  # Before you lower this number, read: rqctl manual kubernetes
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: rq}}
  template:
    metadata: {labels: {app: rq}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: rq}}
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app: rq}}
      containers:
      - name: rq
        image: "<IMAGE>"
        command: [rqd, -config, /etc/rq/rqd.toml]
        env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        envFrom: [{secretRef: {name: rq-store}}]
        ports: [{name: https, containerPort: 4001}, {name: raft, containerPort: 4002}]
        resources: {requests: {cpu: 100m, memory: 256Mi}}
        securityContext:
          readOnlyRootFilesystem: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        # The node keeps serving until the Service has stopped sending it connections.
        lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
        readinessProbe:
          httpGet: {scheme: HTTPS, port: https, path: /readyz}
          periodSeconds: 5
          timeoutSeconds: 5
        # With noleader, an election or a loss of quorum restarts no pod.
        livenessProbe:
          httpGet: {scheme: HTTPS, port: https, path: "/readyz?noleader"}
          initialDelaySeconds: 30
          timeoutSeconds: 5
          failureThreshold: 6
        volumeMounts:
        - {name: data, mountPath: /rqlite/file}
        - {name: config, mountPath: /etc/rq, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        - {name: archive, mountPath: <ARCHIVE>} #if archive-volume
      volumes:
      - {name: config, secret: {secretName: rq, defaultMode: 0440}}
      - {name: tmp, emptyDir: {}}
      - {name: archive, persistentVolumeClaim: {claimName: rq-archive}} #if archive-volume
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 10Gi}}
