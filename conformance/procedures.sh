# shellcheck shell=bash
# The procedures of the manual under verified load, each with one failure in its middle; sourced by run. The operator only repeats
# the command, or follows its advice. The cluster must then be healthy, have lost nothing, and have no move or throttle left.
# PARTS can name procedures, and FAILURES some of: command (it is killed), node (the one that the procedure is about) and controller.

# shellcheck source=/dev/null
. ./ledger/cluster.sh

# The procedures that run no command of their own.
WITHOUT_COMMAND="move_address replace_first_disk secure_listeners self_repair corrupt_data"
choose_parts add_broker remove_broker replication_factor add_controller remove_controller grow move_address add_disk retire_first_disk \
  rolling_restart replace_first_disk only_replica_lost lost_quorum undelete restore_topic secure_listeners self_repair upgrade_features \
  offline_partitions corrupt_data restored_metadata || return

operator() { timeout 60 "$GREGOR" "$@" -b "$(trio_brokers)"; }
active_controller() { operator cluster describe | awk '/^ +[0-9]+ .* controller / { print $1 }' | grep .; }
configure() { printf '%s\n' "${@:2}" >>"$TRIO/$1.properties"; }
restart() { trio_stop "$1" && trio_start "$GREGOR" "$1"; }
power_cycle() { trio_kill "$1" && sleep 3 && trio_start "$GREGOR" "$1"; }

# fail_now NODE causes the failure of this case. NODE returns, unless DIES_FOR_GOOD is set.
fail_now() {
  case $FAILURE in
    command) kill -KILL "$RUNNING" || true ;; # it may have been faster
    node) if [ -n "${DIES_FOR_GOOD:-}" ]; then trio_kill "$1"; else power_cycle "$1"; fi ;;
    controller) power_cycle "$CONTROLLER" ;;
  esac
}

note_controller() { await 60 active_controller && CONTROLLER=$(active_controller); }

# interrupted NODE SECONDS ARGUMENT... runs a command, and causes the failure after that time.
interrupted() {
  [ -n "${CONTROLLER:-}" ] || note_controller || return 1
  "$GREGOR" "${@:3}" -b "$(trio_brokers)" &
  RUNNING=$!
  sleep "$2" && fail_now "$1" || return 1
  await 20 command_ended || true # it may wait for a dead node, as its output then says
  stop "$RUNNING"
}
command_ended() { ! kill -0 "$RUNNING"; }

# repeated PATTERN ARGUMENT... repeats a command until it succeeds, or says with the pattern that its work is done.
repeated() {
  local end=$((SECONDS + 90)) output
  until output=$(operator "${@:2}" 2>&1) || [[ $output =~ $1 ]]; do
    echo "$output"
    [ $SECONDS -lt $end ] || return 1
    sleep 2
  done
  echo "$output"
}
NEVER='^no such output$'

# fill creates a topic whose moves take several seconds at the rate of THROTTLE.
fill() { # REPLICAS
  operator topics create bulk -p 12 -r "$1" && head -c 18000000 /dev/urandom | base64 -w 20000 | nl -w1 -s: | operator produce bulk --key-separator :
}
THROTTLE=(--throttle 2MB)

start_extra() { # ID ROLE LISTENER
  cp "$TRIO/1.properties" "$TRIO/$1.properties"
  configure "$1" "node.id=$1" "process.roles=$2" "log.dirs=$TRIO/state/$1" "listeners=$3://$(trio_at 0)"
  trio_start "$GREGOR" "$1"
}
has_nodes() { operator cluster health | grep "healthy: $1 brokers, $2 voters"; }
start_broker() { start_extra 4 broker PLAINTEXT && await 60 has_nodes 4 3; }
replicas_in() { find "$1" -maxdepth 1 -name 'bulk-*' ! -name '*-delete' ! -name '*-stray' | grep -c .; }

remove_broker_4() {
  repeated "$NEVER" cluster drain 4 --execute && operator topics create later -p 8 -r 3 || return 1
  [ -z "${TRIO_PID[4]:-}" ] || trio_stop 4
  operator cluster unregister 4 --wait
}

procedure_add_broker() {
  fill 3 && start_broker && DIES_FOR_GOOD=1 interrupted 4 2 cluster rebalance --execute "${THROTTLE[@]}" || return 1
  if [ "$FAILURE" = node ]; then remove_broker_4; else repeated "$NEVER" cluster rebalance --execute && replicas_in "$TRIO/state/4"; fi
}

procedure_remove_broker() {
  start_broker && fill 3 && DIES_FOR_GOOD=1 interrupted 4 1 cluster drain 4 --execute "${THROTTLE[@]}" && remove_broker_4
}

procedure_replication_factor() {
  fill 2 && interrupted 3 1 topics alter bulk --replicas 3 "${THROTTLE[@]}" && repeated "$NEVER" topics alter bulk --replicas 3 &&
    [ "$(replicas_in "$TRIO/state/3")" = 12 ]
}

procedure_add_controller() {
  start_extra 5 controller CONTROLLER && sleep 2 && interrupted 5 0.05 cluster add-voter 5 && repeated already cluster add-voter 5 &&
    await 60 has_nodes 3 4
}

procedure_remove_controller() {
  start_extra 5 controller CONTROLLER && repeated "$NEVER" cluster add-voter 5 && DIES_FOR_GOOD=1 interrupted 5 0.05 cluster remove-voter 5 &&
    repeated 'not a voter' cluster remove-voter 5 || return 1
  [ -z "${TRIO_PID[5]:-}" ] || trio_stop 5
  repeated 'not registered|NOT_REGISTERED' cluster unregister 5 --controller && await 60 has_nodes 3 3
}

procedure_grow() {
  operator cluster dynamic-voters && trio_start "$GREGOR" 2 3 && repeated "$NEVER" cluster add-voter 2 && interrupted 3 0.05 cluster add-voter 3 &&
    repeated already cluster add-voter 3 && cp "$TRIO/all.properties" "$TRIO/1.properties" && restart 1 &&
    repeated "$NEVER" topics alter --all --internal --replicas 3 && repeated "$NEVER" cluster rebalance --execute
}

# while_starting NODE starts a node, and causes the failure before it has caught up.
while_starting() { note_controller && trio_start "$GREGOR" "$1" && sleep 0.5 && fail_now "$1"; }

procedure_move_address() {
  local ports
  read -ra ports < <(free_port 2)
  # shellcheck disable=SC2034 # ledger/cluster.sh reads it
  TRIO_PORTS[3]=${ports[0]}
  trio_stop 3 && configure 3 "listeners=PLAINTEXT://$(trio_at 3),CONTROLLER://127.0.0.1:${ports[1]}" && while_starting 3
}

procedure_add_disk() {
  fill 3 && configure 3 "log.dirs=$TRIO/state/3,$TRIO/state/3b" && restart 3 && trio_healthy &&
    interrupted 3 2 log-dirs rebalance 3 --execute "${THROTTLE[@]}" && repeated "$NEVER" log-dirs rebalance 3 --execute &&
    [ "$(replicas_in "$TRIO/state/3b")" -ge 4 ]
}

second_disk() { configure 3 "log.dirs=$TRIO/state/3,$TRIO/state/3b" && restart 3 && trio_healthy && fill 3; }

procedure_retire_first_disk() {
  second_disk && operator configs set broker:3 "cordoned.log.dirs+=$TRIO/state/3" &&
    interrupted 3 1 log-dirs move 3 --from "$TRIO/state/3" "${THROTTLE[@]}" && repeated "$NEVER" log-dirs move 3 --from "$TRIO/state/3" &&
    repeated "$NEVER" cluster can-stop 3 && configure 3 "log.dirs=$TRIO/state/3b" && restart 3 && rm -r "$TRIO/state/3" &&
    repeated "$NEVER" configs delete broker:3 cordoned.log.dirs
}

procedure_replace_first_disk() { second_disk && trio_stop 3 && rm -r "$TRIO/state/3" && while_starting 3; }

procedure_rolling_restart() {
  restart 1 && interrupted 1 0.3 cluster can-stop 2 --wait || return 1
  for id in 2 3; do repeated "$NEVER" cluster can-stop "$id" --wait && restart "$id" || return 1; done
}

# roll CHANGE restarts each node after "CHANGE ID". With FAILING set, the failure comes while node 2 starts.
roll() {
  local id
  for id in 1 2 3; do
    repeated "$NEVER" cluster can-stop "$id" --wait && trio_stop "$id" && "$1" "$id" || return 1
    if [ "$id" = "${FAILING:-}" ]; then while_starting "$id"; else trio_start "$GREGOR" "$id"; fi || return 1
    trio_healthy || return 1
  done
}

secure_listeners() { echo "PLAINTEXT://$(trio_at "$1"),SECURE://127.0.0.1:${SECURE_PORTS[$1]},BROKERS://127.0.0.1:${SECURE_PORTS[$1 + 3]}"; }
open_secure() {
  configure "$1" "listeners=$(secure_listeners "$1"),CONTROLLER://$(trio_at $(($1 + 3)))" controller.listener.names=CONTROLLER,SECURE \
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SSL,BROKERS:SSL ssl.client.auth=required \
    ssl.keystore.type=PEM "ssl.keystore.location=$TRIO/certs/node.pem" ssl.truststore.type=PEM "ssl.truststore.location=$TRIO/certs/ca.crt"
}
use_secure() {
  configure "$1" controller.listener.names=SECURE,CONTROLLER inter.broker.listener.name=BROKERS \
    "controller.quorum.bootstrap.servers=127.0.0.1:${SECURE_PORTS[1]},127.0.0.1:${SECURE_PORTS[2]},127.0.0.1:${SECURE_PORTS[3]}"
}
close_plaintext() { configure "$1" "listeners=$(secure_listeners "$1")" controller.listener.names=SECURE; }

procedure_secure_listeners() {
  read -ra SECURE_PORTS < <(free_port 7)
  "$GREGOR" certs --dir "$TRIO/certs" --server node --host 127.0.0.1 && roll open_secure && FAILING=2 roll use_secure && roll close_plaintext
}

has_hold() { operator holds list | grep single; }
procedure_only_replica_lost() {
  operator topics create single -p 3 -r 1 && trio_stop 3 && rm -r "$TRIO/state/3" && trio_start "$GREGOR" 3 && await 60 has_hold &&
    interrupted 3 0.05 holds accept --all --execute && await 60 eval 'operator holds accept --all --execute; operator cluster health'
}

# The survivor has every record, because the load is stopped and all replicas are in sync.
# admit NODE gives a controller its vote back if the recovery has not surveyed it.
admit() { await 20 has_nodes 3 3 || { configure "$1" gregor.await.recovery=false && restart "$1" && repeated already cluster add-voter "$1"; }; }

procedure_lost_quorum() {
  local id
  kill -STOP "$TRIO_LOAD" && sleep 1 && trio_healthy && trio_kill 2 3 && rm -r "$TRIO/state/2" "$TRIO/state/3" || return 1
  for id in 2 3; do configure "$id" gregor.await.recovery=true; done
  trio_start "$GREGOR" 2 3 && sleep 3 && CONTROLLER=1 interrupted 2 0.1 cluster recover --execute &&
    repeated 'the quorum works' cluster recover --execute && admit 2 && kill -CONT "$TRIO_LOAD"
}

has_records() { [ "$(operator consume "$1" --from beginning --to-end | wc -l)" = 1200 ]; }
procedure_undelete() {
  fill 3 && operator topics delete bulk && interrupted 3 0.1 topics undelete bulk && repeated 'exists|no deleted' topics undelete bulk &&
    await 60 has_records bulk
}

procedure_restore_topic() {
  fill 3 && operator backup create "$TRIO/backups" --topics bulk && interrupted 3 0.4 backup restore "$TRIO/backups" --topics bulk --suffix .restored &&
    repeated 'already' backup restore "$TRIO/backups" --topics bulk --suffix .restored && await 60 has_records bulk.restored
}

is_moving() { operator cluster moves | grep bulk; }
procedure_self_repair() {
  start_broker && fill 3 && operator configs set cluster gregor.self.repair.{enable=true,absence.ms=10000,bytes.per.second=2000000} &&
    note_controller && trio_kill 4 && await 60 is_moving && fail_now 3 || return 1
  await 120 operator cluster unregister 4 # fails while the broker has replicas
}

procedure_upgrade_features() {
  operator features downgrade transaction.version=1 && interrupted 3 0.02 features upgrade --release-version latest &&
    repeated "$NEVER" features upgrade --release-version latest && operator features list | grep -E '^transaction.version +2 '
}

reports() { operator cluster health --json | grep -F "\"$1\""; } # PROBLEM

# Broker 4 is lost as the last in-sync replica of the partitions that it shares with broker 3, which has all of their records.
procedure_offline_partitions() {
  start_broker && fill 2 && trio_healthy && trio_stop 3 && trio_kill 4 && trio_start "$GREGOR" 3 && trio_serves 3 &&
    await 60 reports partitions-offline && interrupted 3 0.02 cluster elect-leaders --unclean --all &&
    repeated "$NEVER" cluster elect-leaders --unclean --all && remove_broker_4 && await 60 has_records bulk
}

# The node is killed, because it would not read its logs after a clean shutdown. Before that, it has time to sync them.
procedure_corrupt_data() {
  local segment
  fill 3 && sleep 3 && trio_kill 3 || return 1
  for segment in "$TRIO"/state/3/bulk-*/*.log; do printf corrupt | dd of="$segment" bs=1 seek=1000 conv=notrunc status=none || return 1; done
  ! "$GREGOR" check "$TRIO/state/3" && while_starting 3 && await 90 "$GREGOR" check "$TRIO/state/3" && await 60 has_records bulk
}

# The metadata of all voters goes back to before a topic was created, so the operator has to give that topic up.
procedure_restored_metadata() {
  local id
  trio_stop 1 2 3 || return 1
  for id in 1 2 3; do cp -a "$TRIO/state/$id/__cluster_metadata-0" "$TRIO/snapshot-$id" || return 1; done
  trio_start "$GREGOR" 1 2 3 && trio_healthy && operator topics create late -p 1 -r 3 && echo record | operator produce late &&
    trio_stop 1 2 3 || return 1
  for id in 1 2 3; do rm -r "$TRIO/state/$id/__cluster_metadata-0" && mv "$TRIO/snapshot-$id" "$TRIO/state/$id/__cluster_metadata-0" || return 1; done
  trio_start "$GREGOR" 1 2 3 && await 60 reports metadata-went-back && interrupted 3 0.1 cluster recover --execute &&
    repeated 'the quorum works' cluster recover --execute && await 60 eval 'operator holds accept --all --execute; operator cluster health' && admit 3
}

begin_procedure() { # PROCEDURE
  if [ "$1" != grow ]; then
    trio_start "$GREGOR" 1 2 3 && trio_healthy && trio_topics
  else
    cp "$TRIO/1.properties" "$TRIO/all.properties" && configure 1 "controller.quorum.bootstrap.servers=$(trio_at 4)" && trio_start "$GREGOR" 1 &&
      trio_serves 1 && operator topics create isr1 -p 3 && operator topics create isr2 -p 3
  fi && trio_begin_load
}

nothing_is_left() {
  local id
  for id in 1 2 3; do ! operator configs get "broker:$id" | grep -E '(throttled.rate|io.max.bytes.per.second) +[0-9]{1,9} ' || return 1; done
  ! operator topics describe bulk | grep throttled && operator cluster moves | grep 'no move is running'
}

survives() { # PROCEDURE
  CONTROLLER=''
  trio_new "procedure-$1-$FAILURE" dynamic && begin_procedure "$1" && "procedure_$1" && await 90 has_nodes '[34]' '[34]' && trio_verify &&
    await 30 nothing_is_left
}

for procedure in "${CHOSEN_PARTS[@]}"; do
  for FAILURE in ${FAILURES:-command node controller}; do
    [[ $FAILURE != command || " $WITHOUT_COMMAND " != *" $procedure "* ]] || continue
    POLL=0.5 check "$procedure survives the failure of its $FAILURE" survives "$procedure"
    kill -CONT "$TRIO_LOAD" 2>/dev/null
    trio_end >>"${LOG:?}" 2>&1 && rm -rf "$TRIO"
  done
done
