#!/bin/bash
# Runs COMMAND beside a throwaway one-node Kubernetes, then removes the cluster. Needs root.
#
#   IMAGE_FILE=/PATH/rq.oci.tar RQ_TEST_KUBERNETES=DIR with-kubernetes.sh COMMAND [ARG...]
#
# COMMAND gets kubectl and ctr, and can reach Services and pods. Everything runs in new network
# (no route out), mount, PID, UTS, IPC and cgroup namespaces. Written for cgroup v1.
# From Debian: containerd, runc, iptables, iproute2, openssl, busybox-static, containernetworking-plugins.
set -euo pipefail
# In DIR, from conda-forge: kubernetes-server, kubernetes-node and kubernetes-client 1.34, etcd and coredns.
export BIN=${RQ_TEST_KUBERNETES:?the directory of those programs}
export CNI=${CNI:-/usr/lib/cni}
export STATE=$PWD/kubernetes-state # must not exist; only its log/ is kept
NODE=10.244.0.1 PODS=10.244.0.0/22 SERVICES=10.96.0.0/24

if [ $$ != 1 ]; then
  # Outside: make a child of our cgroup in each hierarchy. Inside, these are the roots.
  mkdir "$STATE"
  groups=$(awk -F: -v id=$$ '{sub("name=","",$2); print "/sys/fs/cgroup/" ($2?$2:"unified") $3 "/k8s-" id}' /proc/self/cgroup)
  trap 'find $groups -depth -type d -delete; find "$STATE" -mindepth 1 -maxdepth 1 ! -name log -exec rm -rf {} +' EXIT
  (
    for group in $groups; do
      mkdir "$group"
      for file in cpuset.cpus cpuset.mems; do [ ! -e "$group/$file" ] || cat "$group/../$file" >"$group/$file"; done
      echo $BASHPID >"$group/cgroup.procs"
    done
    # When process 1 ends, the kernel ends the others, and drops the mounts and interfaces.
    exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child --mount-proc bash "$0" "$@"
  )
  exit
fi

pushd "$STATE" >/dev/null
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
export PATH=$BIN:$PATH HOME=$STATE KUBECONFIG=$STATE/kubeconfig CONTAINERD_NAMESPACE=k8s.io
start() { "$@" >"log/$1.log" 2>&1 & }
await() { for _ in {1..300}; do "$@" &>/dev/null && return; sleep 1; done; echo "Timed out: $*" >&2; exit 1; }

# Private directories, so that the default roots and sockets of containerd and kubelet are ours.
mkdir -p lib log cni sysctl pause
mount -t tmpfs tmpfs /run
mount --bind lib /var/lib
mount --bind log /var/log
mount -t sysfs sysfs /sys
mount -o remount,bind,ro /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
cut -d: -f2 /proc/self/cgroup | grep . | while read -r controller; do
  mount --mkdir -t cgroup -o "${controller/name=/none,name=}" cgroup "/sys/fs/cgroup/${controller#name=}"
done
# Machine-wide sysctls are read-only here; kubelet gets copies of those that it insists on setting.
for directory in vm kernel fs net/netfilter; do mount --bind -o ro /proc/sys/$directory /proc/sys/$directory; done
for file in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
  cat "/proc/sys/$file" >"sysctl/${file##*/}"
  mount --bind "sysctl/${file##*/}" "/proc/sys/$file"
done
mount --make-rshared / # for mountPropagation; unshare has already cut the link to the machine

hostname node
ip link set lo up
ip link add cni0 address 02:00:00:00:00:01 up type bridge
ip addr add $NODE/${PODS#*/} dev cni0
ip route add $SERVICES dev cni0
cat >cni/10.conflist <<E
{"cniVersion":"0.4.0","name":"pods","plugins":[{"type":"bridge","isGateway":true,"hairpinMode":true,
 "ipam":{"type":"host-local","subnet":"$PODS","routes":[{"dst":"$SERVICES"}]}}]}
E

cat >containerd.toml <<E
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$CNI", conf_dir = "$STATE/cni"}
E
start containerd --config containerd.toml

# One key and one administrator's token serve every component.
openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=k8s -addext subjectAltName=IP:$NODE 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens
cat >kubeconfig <<E
{apiVersion: v1, kind: Config, current-context: k, contexts: [{name: k, context: {cluster: k, user: k}}],
 clusters: [{name: k, cluster: {server: "https://$NODE:6443", certificate-authority: $STATE/cert}}],
 users: [{name: k, user: {token: "$token"}}]}
E
sed -i '1i---' kubeconfig
start etcd --data-dir /run/etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $NODE --bind-address $NODE \
  --tls-cert-file cert --tls-private-key-file key --token-auth-file tokens --authorization-mode RBAC \
  --service-account-{key-file=cert,signing-key-file=key,issuer=k8s} --service-cluster-ip-range $SERVICES \
  --allow-privileged --kubelet-preferred-address-types InternalIP

# The pause image is a sleeping busybox.
tar -cf pause/layer.tar -C /bin busybox
cat >pause/config.json <<E
{"os":"linux","architecture":"$(dpkg --print-architecture)","config":{"Entrypoint":["/busybox","sleep","999d"]},
 "rootfs":{"type":"layers","diff_ids":["sha256:$(sha256sum pause/layer.tar | cut -c-64)"]}}
E
echo '[{"Config":"config.json","RepoTags":["localhost/pause:1"],"Layers":["layer.tar"]}]' >pause/manifest.json
await ctr version
tar -c -C pause manifest.json config.json layer.tar | ctr image import - >/dev/null
ctr image import "$IMAGE_FILE" >/dev/null

cat >kubelet.yaml <<E
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$NODE]
clusterDomain: cluster.local
resolvConf: ""
oomScoreAdj: 0
failSwapOn: false
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
volumePluginDir: /var/lib/flex
E
# As in kubeadm's Corefile, with its 30 s cache, but other names do not exist instead of being forwarded.
cat >Corefile <<E
cluster.local in-addr.arpa {
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG k
    ttl 30
  }
  cache 30
  loadbalance
}
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}
E
await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file cert \
  --service-account-private-key-file key --flex-volume-plugin-dir /var/lib/flex
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $NODE
start coredns -conf Corefile
await kubectl wait --for condition=Ready node/node --timeout 1s
start kube-proxy --kubeconfig kubeconfig --cluster-cidr $PODS --oom-score-adj 0 \
  --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0

# Each volume is used once. They are "local", because hostPath ignores fsGroup.
for volume in v{1..30} shared; do
  mkdir -p "/var/lib/volumes/$volume"
  if [ "$volume" = shared ]; then mode=ReadWriteMany; else mode=ReadWriteOnce; fi
  cat <<E
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $volume}, spec: {capacity: {storage: 50Gi},
 accessModes: [$mode], local: {path: /var/lib/volumes/$volume}, nodeAffinity: {required:
 {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
E
done | kubectl create -f - >/dev/null
await kubectl get serviceaccount default
popd >/dev/null
"$@"
exit # keeps this shell as process 1, which reaps orphans
