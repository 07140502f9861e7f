#!/usr/bin/env bash
# Runs a command beside a Kubernetes of one machine, which ends with the command. Needs root.
# usage: cluster.sh TOOLS RAFTSMAN LOGS COMMAND...    TOOLS is the folder of `tests/compat/install.sh`.
# With OLD_KUBERNETES, the control plane has the kubelet's release instead of the newest.
# DNS_CACHE_SECONDS defaults to 5. OTHER_PROGRAM names another version of RAFTSMAN that needs an image, tagged with its
# version or with OTHER_TAG.
#
# Everything has its own network without a way out, its own processes and its own mounts. All state is in memory, and the kernel's
# settings and cgroups are read-only, so only LOGS stays on the machine. The command gets helm, kubectl and the cluster's DNS.
set -euo pipefail
if [ "$1" != --isolated ]; then
  # A disk that another test unmounts must not stay mounted here.
  exec setpriv --pdeathsig KILL unshare --net --mount --propagation slave --pid --uts --ipc --fork --kill-child --mount-proc \
    bash "$0" --isolated "$@"
fi
[ $$ = 1 ]
repository=$(realpath "$(dirname "$0")/../..") tools=$(realpath "$2") program=$(realpath "$3") logs=$(realpath "$4")
shift 4
debian=$tools/kubernetes/debian state=/var/lib/cluster address=10.88.0.1
export PATH=$tools/helm/bin:$tools/kubernetes/bin:$debian/usr/bin:$debian/usr/sbin:$PATH HOME=$state KUBECONFIG=$state/kubeconfig
[ -n "${OLD_KUBERNETES:-}" ] || PATH=$tools/control-plane/bin:$PATH
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!XDG_@}" "${!HELM_@}"

start() { "$@" >"$logs/$1.log" 2>&1 & }

await() {
  local deadline=$((SECONDS + 240))
  until "$@" >"$logs/await.log" 2>&1; do
    if [ $SECONDS -gt $deadline ]; then echo "Kubernetes does not start: '$*' fails, see $logs" >&2 && exit 1; fi
    sleep 1
  done
}

# cover FILE TEXT: lets a file have another text in this namespace.
cover() {
  local file
  file=$(realpath -m "$1")
  # /etc/resolv.conf may be a link into /run, which is empty here.
  if [[ $file == /run/* ]]; then install -D /dev/null "$file"; fi
  echo "$2" >"$state/${1##*/}"
  mount --bind "$state/${1##*/}" "$file"
}

isolate() {
  for folder in /run /var/lib /var/log; do mount --no-mtab -t tmpfs -o mode=755 tmpfs $folder; done
  mkdir $state
  for folder in $(findmnt --list --noheadings --output TARGET --submounts /sys); do mount -o remount,bind,ro "$folder"; done
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  # The kubelet insists on these values.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 \
    kernel/keys/root_maxbytes=25000000; do
    cover "/proc/sys/${setting%=*}" "${setting#*=}"
  done
  cover /etc/resolv.conf "nameserver $address"
  mount --make-rshared /var/lib
  hostname machine
  ip link set lo up
  ip link add pods address 02:00:00:00:00:01 type bridge
  ip address add $address/24 dev pods
  ip link set pods up
  ip route add 10.96.0.0/24 dev pods
}

start_control_plane() {
  openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=kubernetes \
    -addext "subjectAltName=IP:$address,IP:10.96.0.1,DNS:kubernetes.default.svc" 2>"$logs/openssl.log"
  echo test,admin,admin,system:masters >tokens
  install -m 600 /dev/stdin kubeconfig <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$address:6443", certificate-authority: $state/api.crt}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
END
  start etcd --data-dir etcd
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address --service-cluster-ip-range 10.96.0.0/24 \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
    --service-account-issuer test --service-account-key-file api.key --service-account-signing-key-file api.key \
    --kubelet-preferred-address-types InternalIP
  await kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
    --flex-volume-plugin-dir $state/plugins --node-monitor-grace-period 10m
  start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
  start kube-proxy --kubeconfig kubeconfig --conntrack-max-per-core 0 --oom-score-adj 0 --masquerade-all
  local ttl=${DNS_CACHE_SECONDS:-5}
  printf '%s\n' '. {' "bind $address" 'kubernetes cluster.local {' 'kubeconfig kubeconfig test' "ttl $ttl" '}' "cache $ttl" '}' >Corefile
  start coredns
}

start_containerd() {
  mkdir cni
  cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.88.0.0/24"}}]}
END
  # With this flag runc does without cgroups.
  printf '#!/bin/sh\nexec runc --rootless=true "$@"\n' | install /dev/stdin runc-without-cgroups
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:test"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "$debian/usr/lib/cni", conf_dir = "$state/cni" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { BinaryName = "$state/runc-without-cgroups" }
END
  start containerd --config containerd.toml
  await ctr version
}

# import FOLDER TAG CONFIG: makes the image FOLDER:TAG.
import() {
  tar -C "$1" -cf layer.tar .
  cat >config.json <<END
{"architecture": "$architecture", "os": "linux", "config": $3,
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(openssl sha256 -r layer.tar | cut -d' ' -f1)"]}}
END
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1:$2\"], \"Layers\": [\"layer.tar\"]}]" >manifest.json
  tar -c manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >>"$logs/images.log"
  rm -r "$1" layer.tar
}

import_images() {
  busybox=$(find "$debian" -path '*/bin/busybox')
  install -D "$busybox" pause/sleep
  import pause test '{"Entrypoint": ["/sleep", "inf"]}'
  import_program "$program"
  if [ -n "${OTHER_PROGRAM:-}" ]; then import_program "$OTHER_PROGRAM" "${OTHER_TAG:-}"; fi
}

import_program() {
  strip -o stripped "$1"
  sh "$repository/deploy/image/assemble.sh" stripped "$busybox" raftsman
  bash "$repository/tests/docker/copy-libraries.sh" stripped raftsman
  import raftsman "${2:-$("$1" --version | cut -d' ' -f2 | cut -d- -f1)}" \
    '{"Entrypoint": ["/entrypoint.sh"], "Env": ["PATH=/usr/local/bin:/bin", "KAFKA_LOG_DIRS=/var/lib/raftsman"]}'
}

start_kubelet() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$address]
clusterDomain: cluster.local
cgroupsPerQOS: false
enforceNodeAllocatable: []
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
failSwapOn: false
oomScoreAdj: 0
syncFrequency: 10s
volumePluginDir: $state/plugins
END
  start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $address --node-labels topology.kubernetes.io/zone=north
  await kubectl wait --for condition=Ready node/machine
  await kubectl get serviceaccount default
}

# They belong to root, as new disks do.
create_volumes() {
  for number in $(seq 12); do
    mkdir -p "/var/lib/volumes/$number/lost+found"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/volumes/$number}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
  done | kubectl create --filename - >"$logs/volumes.log"
}

architecture=$(dpkg --print-architecture)
isolate
cd $state
start_containerd
import_images
start_control_plane
start_kubelet
create_volumes
status=0
"$@" || status=$?
kubectl get events --all-namespaces >"$logs/events.log"
cp -r /var/log/pods "$logs"
exit $status
