# Deleting these objects deletes data. They are not part of kustomization.yaml, so that neither
# kubectl delete -k nor a tool that prunes removes them. Create them with: kubectl apply -f FILE
apiVersion: v1 #if new-namespace
kind: Namespace #if new-namespace
metadata: {name: "<NAMESPACE>"} #if new-namespace
--- #if new-namespace
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: rq-backups, namespace: "<NAMESPACE>"}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 50Gi}}
--- #if archive-volume
apiVersion: v1 #if archive-volume
kind: PersistentVolumeClaim #if archive-volume
metadata: {name: rq-archive, namespace: "<NAMESPACE>"} #if archive-volume
spec: #if archive-volume
  accessModes: [ReadWriteMany] #if archive-volume
  resources: {requests: {storage: 50Gi}} #if archive-volume
