#!/bin/bash
# The commands of the chart's pods:
#
#   pod.sh serve FLAG...         runs this pod's node
#   pod.sh await_stop SECONDS    waits until the node can be stopped
#   pod.sh check COUNT OLD NAME  checks that COUNT nodes can replace the OLD ones of the StatefulSet NAME
#   pod.sh check_file            checks apply.yaml against the running cluster
#   pod.sh apply                 applies apply.yaml, and then idles
#
# They write the files that the configuration refers to into memory. No password becomes part of a command line.
set -euo pipefail
config=/etc/gregor/config users=/etc/gregor/users out=/run/gregor turn_port=9645
read -ra node_users <<<"${CHART_NODE_USERS:-node}"

fail() {
  echo "gregor: $*" >&2
  exit 1
}

# log LEVEL MESSAGE writes a line to the container's log, in the node's format.
log() {
  local message=${2//\\/\\\\} format='time=%s level=%s msg="%s"\n'
  message=${message//\"/\\\"}
  [ "$CHART_LOG_FORMAT" != json ] || format='{"time":"%s","level":"%s","msg":"%s"}\n'
  # shellcheck disable=SC2059
  printf "$format" "$(date -u +%FT%TZ)" "$1" "${message//[[:cntrl:]]/ }" >/proc/1/fd/2 || true
}

# look_up NAME asks the cluster's DNS, and not /etc/hosts.
look_up() { timeout 2 nslookup "$1." 2>&1 || true; }

broker_hosts() { gregor cluster describe --json --timeout 5s 2>/dev/null | sed -n 's/.*"address": "\([^:]*\):.*/\1/p'; }

# read_password USER sets the variable password. Line ends after it are dropped, because editors and echo add them.
read_password() {
  [ -f "$users/$1" ] || fail "the Secret of auth.secretName has no key $1; it needs the passwords of the users admin and ${node_users[*]}"
  password=$(<"$users/$1")
  password=${password%$'\r'}
  case $password in
    '' | *$'\n'* | *$'\r'* | *'",'*) fail "the password of $1 in the Secret of auth.secretName is empty, has several lines or contains \"," ;;
  esac
}

# option NAME USER prints an option of a JAAS entry that has the user's password.
option() {
  read_password "$2"
  password=${password//\\/\\\\}
  printf ' %s="%s"' "$1" "${password//\"/\\\"}"
}

# jaas MODULE USER [ACCEPTED...] prints a JAAS entry that signs in as USER, and lets the ACCEPTED users sign in.
jaas() {
  local user
  printf 'org.apache.kafka.common.security.%s required username="%s"' "$1" "$2"
  option password "$2"
  for user in "${@:3}"; do option "user_$user" "$user"; done
  printf ';'
}

write_credentials() (
  [ -d "$users" ] || exit 0
  umask 077
  jaas scram.ScramLoginModule admin >"$out/admin.jaas"
  jaas scram.ScramLoginModule "${node_users[0]}" >"$out/node.jaas"
  jaas plain.PlainLoginModule "${node_users[0]}" "${node_users[@]}" >"$out/controller.jaas"
  for file in "$users"/*; do
    read_password "${file##*/}"
    printf 'SCRAM-SHA-%s=[name=%s,password="%s"]\n' 256 "${file##*/}" "$password" 512 "${file##*/}" "$password"
  done >"$out/first-users"
)

# node_config ID prints the configuration of a node. All pods have the same files, so that adding one restarts no other.
node_config() {
  local file=$config/node-$1.properties line racks=() hosts=()
  [ -f "$file" ] || file=$config/broker.properties
  [ ! -f "$config/racks" ] || mapfile -t racks <"$config/racks"
  [ ! -f "$config/hosts" ] || mapfile -t hosts <"$config/hosts"
  [ ${#hosts[@]} -eq 0 ] || [ "$1" -lt ${#hosts[@]} ] ||
    fail "external.hosts has no entry for node $1; set the number of nodes with the chart's value replicas, not with kubectl scale"
  while IFS= read -r line || [ -n "$line" ]; do
    case $line in
      'broker.rack={rack}') line=broker.rack=${racks[$1 % ${#racks[@]}]} ;;
      node.id=* | advertised.listeners=*)
        line=${line//'{id}'/$1}
        line=${line//'{host}'/${hosts[$1]-}}
        [[ ! $line =~ \{([0-9]+)\+id\} ]] || line=${line/"${BASH_REMATCH[0]}"/$((BASH_REMATCH[1] + $1))}
        ;;
    esac
    printf '%s\n' "$line"
  done <"$file"
  # shellcheck disable=SC2016
  ! uses_token || echo 'gregor.http.token=${dir:/etc/gregor/http:token}'
}

# uses_token succeeds if the pod has a token for its metrics. An earlier image would also require it from the probes, which have none.
uses_token() {
  local description
  [ -f /etc/gregor/http/token ] && description=$(gregor config explain gregor.http.token) && [[ $description != *'every request'* ]]
}

# await_own_name waits until the cluster's DNS has the address of this pod. Until then, clients and other nodes would
# connect to the address of its predecessor, so the node must not become the leader of a partition. Several answers in a
# row must be right, because each DNS server has its own cache.
await_own_name() {
  local name=$POD_NAME.$CHART_DOMAIN right=0 told=false
  while [ $right -lt 5 ]; do
    if [[ $(look_up "$name")$'\n' == *$'\nAddress: '"$POD_IP"$'\n'* ]]; then
      right=$((right + 1))
      continue
    fi
    if [ $SECONDS -ge 60 ]; then
      log WARN "starting although $name does not resolve to $POD_IP"
      return
    fi
    $told || log INFO "waiting until $name resolves to $POD_IP"
    right=0 told=true
    sleep 0.5
  done
}

serve() {
  trap 'exit 0' TERM INT # process 1 ignores a signal for which it has no handler
  [ -n "${RACK-unused}" ] || fail "this pod does not have the label that the value rack.podLabel names"
  write_credentials
  node_config "${POD_NAME##*-}" >"$out/server.properties"
  if [[ -d $users && $(<"$out/server.properties") == *$'\nprocess.roles=broker,controller\n'* ]]; then
    set -- "$@" --add-scram "@$out/first-users"
  fi
  [ ! -f "$config/node-1.properties" ] || await_own_name # a single node has no other that could lead meanwhile
  rm -f /var/lib/kafka/data/restore-begun                  # see restore.sh
  exec gregor serve "$out/server.properties" "$@"
}

# is_unready succeeds if the node has not started or has not caught up. A timeout shows neither, because the node may only be slow.
is_unready() { [[ $(wget -qO /dev/null -T 5 http://localhost:9644/health/rejoined 2>&1) =~ ' 503 '|refused ]]; }

# worth_keeping fails if nothing is gained by delaying the shutdown.
worth_keeping() {
  [ ! -e "$out/stop-now" ] &&
    ! is_unready &&
    [[ $(look_up "$CHART_DOMAIN") != *NXDOMAIN* ]] # otherwise the release is being uninstalled
}

# take_turn succeeds if no other pod is about to stop. can-stop alone would allow two pods to stop at once. A pod announces
# its intention on a port before it asks the others, so at least one of two sees the other. On success the port stays open
# until the container ends.
take_turn() {
  local host asking=() result=0
  busybox nc -ll -p $turn_port -e echo stopping </dev/null &>/dev/null &
  announcer=$!
  until is_stopping localhost; do kill -0 $announcer 2>/dev/null || break; done
  for host in $(broker_hosts); do
    [ "$host" != "$POD_NAME.$CHART_DOMAIN" ] || continue
    is_stopping "$host" &
    asking+=($!)
  done
  for host in "${asking[@]}"; do ! wait "$host" || result=1; done
  return $result
}

is_stopping() { [ "$(timeout 2 bash -c "head -n 1 </dev/tcp/$1/$turn_port" 2>/dev/null)" = stopping ]; }

await_stop() {
  local why told='' code answered=0 healthy=0
  while worth_keeping; do
    # The restart may be the remedy for an unhealthy node. One failed check is not enough, because the shutdown can cause an outage.
    if gregor health --http localhost:9644 &>/dev/null; then
      healthy=$SECONDS
    elif [ $((SECONDS - healthy)) -ge 30 ]; then
      log WARN "stopping, because the node has been unhealthy for $((SECONDS - healthy)) seconds"
      return
    fi
    [ ! -d "$users" ] || (entry=$(jaas scram.ScramLoginModule admin) && echo -n "$entry" >"$out/admin.jaas") || true # the password may have changed
    code=1 why=${told:-another pod is about to stop}
    if take_turn; then
      why=$(gregor cluster can-stop "${POD_NAME##*-}" --timeout 10s 2>&1) && return
      code=$?
    fi
    [ $code -ne 1 ] || answered=$SECONDS
    # An error that lasts for a minute usually comes from the settings of this pod's client, so it would not end.
    if [ $SECONDS -ge "$1" ] || [ $((SECONDS - answered)) -ge 60 ]; then
      log WARN "stopping after $SECONDS seconds, although: $why"
      return
    fi
    { kill $announcer && wait $announcer; } 2>/dev/null || true
    [ "$why" = "$told" ] || log INFO "delaying the shutdown until the file $out/stop-now exists, or this changes: $why"
    told=$why
    sleep $((1 + RANDOM % 3)).$((RANDOM % 10))
  done
}

check() {
  local id report
  write_credentials
  for ((id = 0; id < $1; id++)); do
    node_config "$id" >"$out/node-$id.properties"
    report=$(gregor config check "$out/node-$id.properties" 2>&1) || fail "node $id would not start:"$'\n'"$report"
  done
  check_removal "$@"
}

# check_removal COUNT OLD NAME fails if a pod that is about to be removed has replicas or a vote. OLD can be wrong, because a
# rollback uses the manifests of an earlier day, and some tools render them without the cluster. So the DNS is asked too.
check_removal() {
  local end=$1 nodes needed
  while [[ $(look_up "$3-$end.$CHART_DOMAIN") == *$'\nAddress: '* ]]; do end=$((end + 1)); done
  [ "$end" -gt "$1" ] || [ "$2" -gt "$1" ] || return 0
  if ! nodes=$(gregor cluster describe --json --timeout 30s 2>"$out/error"); then
    [ "$end" -gt "$1" ] || return 0
    fail "replicas=$1 removes pods, but the cluster cannot tell whether they are drained: $(<"$out/error")"$'\n'"Set replicas=$end."
  fi
  needed=$(awk -v from="$1" -v to=$((end > $2 ? end : $2)) '
    { gsub(/[",:]/, "") }
    $1 == "problems" || $1 == "repair" { exit }
    $1 == "id" { id = $2 + 0; removed = id >= from && id < to }
    removed && $1 == "quorum" { print "node " id " is a voter: run gregor cluster remove-voter " id }
    removed && $1 == "replicas" && $2 > 0 { print "broker " id " still has " $2 " replicas: run gregor cluster drain " id " --execute" }' <<<"$nodes")
  [ -z "$needed" ] ||
    fail "replicas=$1 would remove pods that the cluster needs:"$'\n'"$needed"$'\n'"To keep them, set replicas=$((end > $2 ? end : $2)). See \"Scale\" in docs/kubernetes.md."
}

# A partition cannot be removed, so an earlier file must still apply after a rollback. The pod can restart at any time, and
# must not change a password or undo a removal then.
apply_file() { gregor apply --file "$config/apply.yaml" --keep-partitions --keep-passwords --keep-removed "$@"; }

# check_file fails only if the file has a mistake, so that it does not prevent the upgrade of a cluster that is down.
check_file() {
  write_credentials
  apply_file --dry-run --timeout 20s || [ $? -eq 2 ]
}

# await_brokers waits for a while until the broker of each pod is online, so that new topics are spread over all of them.
await_brokers() {
  local pods brokers
  while [ $SECONDS -lt 150 ]; do
    pods=$(look_up "$CHART_DOMAIN" | grep -c '^Address: ') || true
    brokers=$(broker_hosts | wc -l) || true
    [ "$pods" -eq 0 ] || [ "$brokers" -lt "$pods" ] || return 0
    sleep 2
  done
}

# apply never gives up, because the cluster may be starting, or be waiting for a restart with new security settings.
apply() {
  local report told=''
  trap 'exit 0' TERM INT
  if [ ! -e "$out/applied" ]; then
    write_credentials
    await_brokers
    until report=$(apply_file 2>&1); do
      [ "$report" = "$told" ] || echo "$report"
      told=$report
      sleep 5
      write_credentials
    done
    echo "$report"
    touch "$out/applied"
  fi
  while true; do
    sleep 86400 &
    wait $!
  done
}

"$@"
