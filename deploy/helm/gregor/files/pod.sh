#!/bin/bash
# The commands of the chart's pods:
#
#   pod.sh serve FLAG...         runs this pod's node
#   pod.sh await_stop SECONDS    waits until the node can be stopped
#   pod.sh check COUNT           checks the configuration of that many nodes
#   pod.sh apply COUNT FILE      waits for that many nodes, and applies the file
#
# They write the files that the configuration refers to into memory. No password becomes part of a command line.
set -euo pipefail
config=/etc/gregor/config users=/etc/gregor/users out=/run/gregor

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

# read_password USER sets the variable password. Line ends after it are dropped, because editors and echo add them.
read_password() {
  [ -f "$users/$1" ] || fail "the Secret of auth.secretName has no key $1; it needs the passwords of the users admin and node"
  password=$(<"$users/$1")
  password=${password%$'\r'}
  case $password in
    '' | *$'\n'* | *$'\r'* | *'",'*) fail "the password of $1 in the Secret of auth.secretName is empty, has several lines or contains \"," ;;
  esac
}

# jaas MODULE USER [OPTION] prints a JAAS entry. OPTION is a further option that gets the password.
jaas() {
  read_password "$2"
  password=${password//\\/\\\\}
  password=${password//\"/\\\"}
  printf 'org.apache.kafka.common.security.%s required username="%s" password="%s"' "$1" "$2" "$password"
  [ $# -lt 3 ] || printf ' %s="%s"' "$3" "$password"
  printf ';'
}

write_credentials() (
  [ -d "$users" ] || exit 0
  umask 077
  jaas scram.ScramLoginModule admin >"$out/admin.jaas"
  jaas scram.ScramLoginModule node >"$out/node.jaas"
  jaas plain.PlainLoginModule node user_node >"$out/controller.jaas"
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
  exec gregor serve "$out/server.properties" "$@"
}

# must_wait succeeds, and prints why, if stopping the node now would cause an outage that waiting can avoid.
must_wait() {
  [ ! -e "$out/stop-now" ] || return 1
  gregor health --http localhost:9644 &>/dev/null || return 1        # the restart may be the remedy
  [[ $(look_up "$CHART_DOMAIN") != *NXDOMAIN* ]] || return 1         # the release is being uninstalled
  [[ $(gregor cluster --help) == *can-stop* ]] || return 1           # an earlier image lacks the command
  [ ! -d "$users" ] || (jaas scram.ScramLoginModule admin >"$out/admin.jaas") # the password may have changed
  ! gregor cluster can-stop "${POD_NAME##*-}" --timeout 10s 2>&1
}

await_stop() {
  local why told=
  while why=$(must_wait); do
    if [ $SECONDS -ge "$1" ]; then
      log WARN "stopping after $1 seconds (canStopTimeoutSeconds), although: $why"
      return
    fi
    [ "$why" = "$told" ] || log INFO "delaying the shutdown until the file $out/stop-now exists, or this changes: $why"
    told=$why
    sleep 1
  done
  # Meanwhile the Service stops sending clients here, and pods that were deleted together finish their own checks.
  sleep 2
}

check() {
  local id report
  write_credentials
  for ((id = 0; id < $1; id++)); do
    node_config "$id" >"$out/node-$id.properties"
    report=$(gregor config check "$out/node-$id.properties" 2>&1) || fail "node $id would not start:"$'\n'"$report"
  done
}

# apply repeats the command while the cluster gives no answer, as during a rolling update.
apply() {
  local id code=2
  write_credentials
  for ((id = 0; id < $1 && SECONDS < 150; id++)); do
    gregor health --broker "$CHART_NAME-$id.$CHART_DOMAIN:9092" --wait --timeout $((151 - SECONDS))s >/dev/null || true
  done
  while [ $code -eq 2 ] && [ $SECONDS -lt 210 ]; do
    code=0
    gregor apply --file "$2" --timeout 20s || code=$?
    [ $code -ne 2 ] || sleep 2
  done
  return $code
}

"$@"
