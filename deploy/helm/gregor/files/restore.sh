#!/bin/bash
# restore.sh URL FLAG... restores this pod's share of a backup, if the installation is new. It runs before the pod's node.
#
# An installation is new if all its pods run this script on volumes that no node has used. They tell each other their states on a
# port. No node starts until all pods are restored, so a running node shows that an empty volume is a replacement or an addition.
set -euo pipefail
data=/var/lib/kafka/data/gregor port=9645 state=/run/gregor/restore-state
begun=/var/lib/kafka/data/restore-begun # pod.sh removes it when the node starts
trap 'kill $(jobs -p) 2>/dev/null; exit 143' TERM INT

is_interrupted() { grep -qs '"complete":false' "$data/gregor-restore"; }

has_data() { [ -e "$data/meta.properties" ] || [ -e "$data/__cluster_metadata-0" ] && ! is_interrupted; }

# await_pods PATTERN waits until the state of every other pod matches. It fails if a pod runs its node.
await_pods() {
  local id pod missing told=''
  while true; do
    missing=''
    for id in ${CHART_NODES//,/ }; do
      pod=${POD_NAME%-*}-$id
      [ "$pod" != "$POD_NAME" ] || continue
      ! wget -qO /dev/null -T 2 "http://$pod.$CHART_DOMAIN:9644/health/live" 2>/dev/null || return 1
      [[ $(timeout 2 bash -c "head -n 1 </dev/tcp/$pod.$CHART_DOMAIN/$port" 2>/dev/null) =~ ^"$pod.$CHART_DOMAIN "($1)$ ]] || missing+=" $pod"
    done
    [ -n "$missing" ] || return 0
    [ "$missing" = "$told" ] || echo "waiting for these pods:$missing"
    told=$missing
    sleep 1
  done
}

announce() { echo "$POD_NAME.$CHART_DOMAIN $1" >"$state"; }

if has_data && [ ! -e "$begun" ] || [ -z "${CHART_NODES:-}" ]; then
  echo "nothing is restored, because the volume has data or the value restore.backup was removed"
  exit
fi
announce new
busybox nc -ll -p $port -e cat "$state" </dev/null &>/dev/null &
if [ ! -e "$begun" ] && ! is_interrupted && ! await_pods 'new|restored'; then
  echo "nothing is restored, because the cluster is running; this node copies its replicas from the others"
  exit
fi
touch "$begun"
sync
if ! has_data; then
  [ ! -d /etc/gregor/backup ] || set -- "$@" --key /etc/gregor/backup/key.pem
  echo "restoring the replicas of this node"
  gregor backup restore "$@" --data "$data" --nodes "$CHART_NODES" --only-node "${POD_NAME##*-}" &
  # A partial restore exits with 1 too. Its directory is finished, and a retry cannot add to it.
  wait $! || { has_data && echo "warning: the node starts on a partial restore"; }
fi
announce restored
await_pods restored || true
