#!/bin/bash
# node.sh STATE IMAGE...
#
# Runs a Kubernetes cluster of one node, with the images of the given OCI archives, until its input ends. It needs root, and
# a directory TOOLS with the programs that chart.sh installs. STATEFULSET_CONTROLLER can name a version, whose
# StatefulSet controller then replaces the one of kube-controller-manager.
#
# Once the cluster works, it prints the ID of a process in the node's namespaces. The API server is reachable only from that
# network namespace, with STATE/kubeconfig. The node has no route to anywhere else. Its root user is an unprivileged user of
# the host, because a kubelet changes kernel settings if it can.
set -euo pipefail
state=$1
readonly address=10.99.0.1 pod_network=10.99.0.0/24 service_network=10.98.0.0/24 first_host_id=200000

# hierarchies prints the directory, the mount options and the cgroup of this process for each hierarchy of cgroup v1.
hierarchies() { awk -F: '$2 != "" { directory = $2; sub(/^name=/, "", directory); print directory, $2, $3 }' /proc/self/cgroup; }

make_cgroups() {
  local directory own group
  cgroups=()
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then # v2, where a cgroup with processes cannot delegate controllers
    cgroups=("/sys/fs/cgroup/gregor-node-$$")
  else
    while read -r directory _ own; do cgroups+=("/sys/fs/cgroup/$directory${own%/}/gregor-node-$$"); done < <(hierarchies)
  fi
  for group in "${cgroups[@]}"; do
    mkdir "$group"
    [[ $group != */cpuset/* ]] || cp "$group"/../cpuset.{cpus,mems} "$group"
    chown -R $first_host_id:$first_host_id "$group"
  done
}

clean_up() {
  local group
  kill -KILL "${node:-}" 2>/dev/null || true # ends all processes of its PID namespace
  for group in "${cgroups[@]}"; do
    for _ in {1..300}; do
      find "$group" -depth -type d -delete 2>/dev/null && break
      sleep 0.1
    done
  done
  rm -rf "$state"
}

# on_host starts in_node in new namespaces, and waits for the end of the input.
on_host() {
  local group
  shift
  mkdir "$state/images" "$state/tools"
  cp "$@" "$state/images"
  cp "$0" "$state/node.sh"
  chown -R $first_host_id:$first_host_id "$state"
  chmod 711 "$state"
  trap clean_up EXIT
  trap exit TERM INT
  make_cgroups
  mkfifo -m 666 "$state/mapped" "$state/started"
  (
    for group in "${cgroups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    # The node's root may not be able to reach TOOLS by its path. It waits for its ID map, and then becomes root.
    # shellcheck disable=SC2016
    exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin STATEFULSET_CONTROLLER="${STATEFULSET_CONTROLLER:-}" unshare --mount bash -c '
      mount --bind "$2" "$1/tools"
      exec unshare --user --keep-caps bash -c "echo >\"\$0/started\"; read -r <\"\$0/mapped\"; exec \"\$@\"" "$1" \
        setpriv --reuid 0 --regid 0 --clear-groups --inh-caps -all \
        unshare --cgroup --ipc --mount --net --pid --uts --mount-proc --kill-child env IN_NODE=1 bash "$1/node.sh" "$1"
    ' bash "$state" "$TOOLS"
  ) </dev/null >&2 &
  node=$!
  exec {started}<>"$state/started"
  read -rt 60 -u "$started"
  for map in uid_map gid_map; do echo "0 $first_host_id 65536" >"/proc/$node/$map"; done
  echo >"$state/mapped"
  until read -rt 1 -u "$started"; do
    [ $SECONDS -lt 400 ] && kill -0 $node 2>/dev/null && continue
    tail -n 10 "$state"/log/*.log >&2
    exit 1
  done
  echo $node
  cat >/dev/null
}

daemon() { "$@" >"log/${1##*/}.log" 2>&1 & }

retry() { until "$@" &>/dev/null; do sleep 0.5; done; }

isolate() {
  local directory options pids pid
  hostname node
  ip link set lo up
  ip link add cni0 address 02:00:00:00:00:01 type bridge # otherwise the address changes with the pods
  ip address add $address/24 dev cni0
  ip link set cni0 up
  ip route add $service_network dev cni0
  mount -t sysfs sysfs /sys
  if [ -z "$(hierarchies)" ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/daemons
    mapfile -t pids </sys/fs/cgroup/cgroup.procs
    for pid in "${pids[@]}"; do echo "$pid" >/sys/fs/cgroup/daemons/cgroup.procs || true; done
    sed 's/\b[a-z]/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
  else
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r directory options _; do
      mkdir "/sys/fs/cgroup/$directory"
      mount -t cgroup -o "${options/#name=/none,name=}" cgroup "/sys/fs/cgroup/$directory"
    done < <(hierarchies)
  fi
  mkdir lib log
  echo "nameserver $address" >resolv.conf
  mount --bind lib /var/lib
  mount --bind log /var/log
  mount --bind resolv.conf /etc/resolv.conf
  mount -t tmpfs tmpfs /run
  mount --make-rshared /
}

start_api_server() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$address:6443", certificate-authority: $state/certs/apiserver.crt}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
END
  daemon etcd --data-dir etcd --unsafe-no-fsync
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address --cert-dir certs \
    --token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range $service_network \
    --service-account-issuer "https://$address" --service-account-{,signing-}key-file=accounts.key \
    --kubelet-preferred-address-types InternalIP
}

# make_pause_image writes the image that holds a pod's namespaces, in the format of "docker save".
make_pause_image() {
  local digest
  mkdir pause
  tar -C "$(dirname "$(command -v busybox)")" --owner 0 --group 0 -cf pause/layer.tar busybox
  read -r digest _ < <(sha256sum pause/layer.tar)
  cat >pause/config.json <<END
{"os": "linux", "architecture": "$(dpkg --print-architecture)", "config": {"Cmd": ["/busybox", "sleep", "1000000"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}}
END
  echo '[{"RepoTags": ["localhost/pause:test"], "Config": "config.json", "Layers": ["layer.tar"]}]' >pause/manifest.json
  tar -C pause -cf images/pause.tar manifest.json config.json layer.tar
}

start_containerd() {
  local archive
  mkdir cni
  cat >cni/pods.conflist <<END
{"name": "pods", "cniVersion": "0.4.0", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "$pod_network", "routes": [{"dst": "$service_network"}]}}]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
cni = {conf_dir = "$state/cni", bin_dir = "$state/tools/debian/usr/lib/cni"}
# A user namespace does not allow these.
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
END
  daemon containerd --config containerd.toml
  make_pause_image
  retry ctr version
  for archive in images/*; do ctr --namespace k8s.io images import "$archive"; done
}

start_components() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [$address]
clusterDomain: cluster.local
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
# The node shares the host's memory and disk, and must not manage them.
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
evictionHard: {memory.available: 1Mi}
failSwapOn: false
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
volumePluginDir: $state/plugins
END
  # Answers last 30 seconds, as in the Corefile of kubeadm.
  cat >Corefile <<END
.:53 {
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
    ttl 30
  }
  cache 30
}
END
  local common=(--kubeconfig kubeconfig --leader-elect=false --secure-port 0) controllers='*'
  if [ -n "$STATEFULSET_CONTROLLER" ]; then
    controllers+=,-statefulset
    daemon "tools/statefulset-controller-$STATEFULSET_CONTROLLER"
  fi
  daemon kube-controller-manager "${common[@]}" --controllers "$controllers" \
    --service-account-private-key-file accounts.key --node-monitor-grace-period 1h
  daemon kube-scheduler "${common[@]}"
  daemon kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $address
  daemon kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --masquerade-all --oom-score-adj 0 \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-{established,close-wait}=0
  daemon coredns -conf Corefile
}

# storage_class NAME DEFAULT COUNT [SIZE] prints a class with volumes that serve one claim each. SIZE limits them.
storage_class() {
  local i directory
  cat <<END
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: $1, annotations: {storageclass.kubernetes.io/is-default-class: "$2"}}
provisioner: kubernetes.io/no-provisioner
allowVolumeExpansion: true
END
  for ((i = 0; i < $3; i++)); do
    directory=$state/volumes/$1-$i
    mkdir -p "$directory"
    [ $# -lt 4 ] || mount -t tmpfs -o "size=$4" tmpfs "$directory"
    mkdir -m 700 "$directory/lost+found"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1-$i}
spec:
  storageClassName: $1
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Ti}
  local: {path: $directory}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]}]}}
END
  done
}

in_node() {
  export HOME=$state KUBECONFIG=$state/kubeconfig PATH=$state/tools/kubernetes/bin:$state/tools/debian/usr/bin:$state/tools/debian/usr/sbin:$state/tools/debian/bin:$PATH
  cd "$state"
  isolate
  start_api_server
  start_containerd
  retry kubectl get --raw /readyz
  start_components
  { storage_class local true 100 && storage_class small false 3 200m; } | kubectl create --filename - >/dev/null
  retry kubectl wait --for=condition=Ready node/node
  echo >started
  while true; do wait || true; sleep 1; done # process 1 reaps orphans
}

if [ -n "${IN_NODE:-}" ]; then in_node; else on_host "$@"; fi
