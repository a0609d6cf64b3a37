# Brokers of gregor and of Apache Kafka in one cluster, under a controller of either; sourced by run.
# Node 9 is the controller, 1 to 3 are brokers, 4 to 6 those that the cluster moves to. A node's server.properties is the same whoever runs it.

declare -A NODE_PID NODE_PORT

# new_node ID ROLE [KEY=VALUE...]
new_node() {
  local id=$1 role=$2 listener=PLAINTEXT
  shift 2
  [ "$role" = broker ] || listener=CONTROLLER
  printf '%s\n' "node.id=$id" "process.roles=$role" "listeners=$listener://127.0.0.1:${NODE_PORT[$id]}" "log.dirs=$MIXED/$id" \
    controller.listener.names=CONTROLLER broker.session.timeout.ms=6000 broker.heartbeat.interval.ms=500 \
    group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=3 transaction.state.log.num.partitions=3 log.cleaner.dedupe.buffer.size=4000000 \
    log.cleaner.min.compaction.lag.ms=3600000 log.cleaner.backoff.ms=1000 "$@" >"$MIXED/$id.properties"
}

# format_node ID [FLAGS...]: what Kafka needs before a first start.
format_node() { format_storage "$MIXED/$1.properties" "${@:2}"; }

# start_node ID gregor|kafka
start_node() {
  if [ "$2" = gregor ]; then
    "$GREGOR" serve --config "$MIXED/$1.properties" >>"$LOG" 2>&1 &
    PIDS+=($!)
  else
    start_kafka "$MIXED/$1.properties"
  fi
  NODE_PID[$1]=$!
}

at() { echo "127.0.0.1:${NODE_PORT[$1]}"; }

# holds NODE EXPRESSION: of each partition p of the topic, as a node knows it; ids() makes numbers of its replicas or isrs.
holds() {
  kcat -b "$(at "$1")" -L -J -t mixed -X allow.auto.create.topics=false | python3 -c '
import json, sys
ids = lambda nodes: sorted(n["id"] for n in nodes)
partitions = json.load(sys.stdin)["topics"][0]["partitions"]
sys.exit(not partitions or not all('"$2"' for p in partitions))'
}

# in_sync IDS: all brokers serve, and know these as the replicas, and as in sync.
in_sync() {
  local id
  for id in 1 2 3; do await 150 holds $id "ids(p['isrs']) == ids(p['replicas']) == [$1]" || return 1; done
}

begin_cluster() { # MOST OTHER: who runs the controller and brokers 1 and 2, and who broker 3
  local id ports quorum
  MIXED=$WORK/mixed-$1
  rm -rf "$MIXED" && mkdir -p "$MIXED" || return 1
  ports=($(free_port 10))
  for id in 1 2 3 4 5 6 8 9; do NODE_PORT[$id]=${ports[$id]}; done
  quorum=controller.quorum.bootstrap.servers=$(at 9)
  new_node 9 controller "$quorum" metadata.log.max.record.bytes.between.snapshots=2000
  format_node 9 --standalone && start_node 9 "$1" || return 1 # gregor too: with the features of this release of Kafka
  for id in 1 2 3 4 5 6; do new_node $id broker "$quorum"; done
  for id in 1 2; do join_node $id "$1" || return 1; done
  [ "$1" = kafka ] || "$GREGOR" topics create filler-{1..20} -b "$(at 1)" || return 1 # gregor's log does not grow by itself
  await 60 has_snapshot 9 && join_node 3 "$2" && has_snapshot 3
}

join_node() {
  [ "$2" = gregor ] || format_node "$1" || return 1
  start_node "$1" "$2"
  await 150 "$GREGOR" topics list -b "$(at "$1")"
}

has_snapshot() { ls "$MIXED/$1"/__cluster_metadata-0/*[1-9]*-*.checkpoint; }

# The load comes from Kafka's Java producer, because librdkafka can store records twice, even with max.in.flight=1. A broker that
# becomes the leader between two requests rejects the later one as out of order. librdkafka then resends under a new producer epoch,
# which duplicates what the old leader had stored but not acknowledged.
begin_load() {
  local producer=org.apache.kafka.tools.ConsoleProducer
  [[ $KAFKA != 3.* ]] || producer=kafka.tools.ConsoleProducer
  printf '%s\n' enable.idempotence=true linger.ms=5 retries=2147483647 request.timeout.ms=30000 delivery.timeout.ms=300000 >"$MIXED/load.properties"
  kafka org.apache.kafka.tools.TopicCommand --bootstrap-server "$(at 3)" --create --topic mixed \
    --replica-assignment 1:2:3,2:3:1,3:1:2 --config min.insync.replicas=2 && in_sync 1,2,3 || return 1
  python3 -u -c '
import itertools, os, sys, time
for n in itertools.takewhile(lambda _: not os.path.exists(sys.argv[1]), itertools.count()):
    print("%d:%0200d" % (n, n))
    time.sleep(0.02)' "$MIXED/enough" | tee "$MIXED/sent" |
    java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -cp "$JARS/*" "$producer" --bootstrap-server "$(at 1),$(at 2),$(at 3)" \
      --topic mixed --compression-codec lz4 --property parse.key=true --property key.separator=: --producer.config "$MIXED/load.properties" &
  LOAD_PID=$!
  PIDS+=("$LOAD_PID")
}

read_txn() { timeout 60 kcat -b "$(at "${2:-2}")" -C -q -e -t txn -X "isolation.level=$1" -f '%k:%s\n'; }

# transact ROUND: three ids, one of each coordinator, commit in the partitions of all brokers. That aborts what the round before has left open.
transact() {
  local id producer=(kcat -P -K: -t txn -b "$(at 2)" -X transaction.timeout.ms=900000 -m 60)
  [ "$1" != 1 ] || { "$GREGOR" topics create txn -p 3 -r 3 -b "$(at 2)" && await 60 "$GREGOR" cluster health -b "$(at 2)"; } || return 1
  for id in a b c; do
    seq -f "%g:$id$1" 30 | tee -a "$MIXED/committed" | timeout 120 "${producer[@]}" -X transactional.id=$id || return 1
  done
  await 60 eval 'cmp <(read_txn read_committed | sort) <(sort "$MIXED/committed")' || return 1
  for id in a b c; do
    mkfifo "$MIXED/$id$1"
    "${producer[@]}" -X transactional.id=$id <>"$MIXED/$id$1" &
    PIDS+=($!)
    seq -f "%g:open-$id$1" 500 >"$MIXED/$id$1"
    await 60 eval "read_txn read_uncommitted | grep -c open-$id$1" || return 1
    stop "${PIDS[-1]}" -KILL
  done
  kafka org.apache.kafka.tools.TransactionsCommand --bootstrap-server "$(at 2)" list | grep -c Ongoing | grep -x 3 && "$GREGOR" transactions hanging -b "$(at 2)"
}

# replace_node ID SIGNAL gregor|kafka: broker 2 sees it go; then it is back, in sync, and leads.
replace_node() {
  stop "${NODE_PID[$1]}" "$2"
  await 60 holds 2 "$1 not in ids(p['isrs']) and p['leader'] > 0" && start_node "$1" "$3" && in_sync 1,2,3 &&
    kafka org.apache.kafka.tools.LeaderElectionCommand --bootstrap-server "$(at "$1")" --election-type preferred --all-topic-partitions &&
    await 60 holds "$1" "p['leader'] == p['replicas'][0]['id']"
}

restart_controller() {
  stop "${NODE_PID[9]}" -KILL
  start_node 9 "$1"
  await 150 quorum_has_all
}

quorum_has_all() {
  [ "$(kafka org.apache.kafka.tools.MetadataQuorumCommand --bootstrap-server "$(at 3)" describe --replication |
    awk 'NR > 1 { print $1, $NF }' | sort | xargs)" = "1 Observer 2 Observer 3 Observer 9 Leader" ]
}

move_to() { # IDS
  printf '{"version": 1, "partitions": [%s]}' "$(seq -s, -f "{\"topic\": \"mixed\", \"partition\": %g, \"replicas\": [$1]}" 0 2)" >"$MIXED/move.json"
  kafka org.apache.kafka.tools.reassign.ReassignPartitionsCommand --bootstrap-server "$(at 3)" --execute --throttle 200000 \
    --reassignment-json-file "$MIXED/move.json" &&
    in_sync "$1"
}

all_is_well() {
  "$GREGOR" topics describe mixed -b "$(at 1)" | grep throttled && "$GREGOR" cluster finish -b "$(at 1)" &&
    await 30 eval '! "$GREGOR" topics describe mixed -b "$(at 1)" | grep throttled' && await 30 "$GREGOR" cluster health -b "$(at 1)"
}

# read_on NODE FLAGS...: a group goes on from its committed offsets.
read_on() { timeout 120 kcat -b "$(at "$1")" -G mixed -X auto.offset.reset=earliest "${@:2}" -f '%p %k:%s\n' mixed >>"$MIXED/read"; }

# save_all NODE FOLDER: every record of every topic, internal ones too, a file for each partition.
save_all() {
  local topic p
  mkdir "$2" || return 1
  for topic in mixed txn __consumer_offsets __transaction_state; do
    for p in 0 1 2; do
      timeout 60 kcat -b "$(at "$1")" -C -q -e -t $topic -p $p -X isolation.level=read_uncommitted -X fetch.wait.max.ms=10 -f '%o %T %K %k %S %s\n' \
        >"$2/$topic-$p" || return 1
    done
    cat "$2/$topic"-? | grep -ac . || return 1
  done
}

# move_cluster FROM TO gregor|kafka: empty brokers take all replicas under load, and the old ones are stopped. The new ones have what those had.
move_cluster() {
  local from=($1) to=($2) before=$MIXED/before-$3 after=$MIXED/after-$3 id file
  for id in "${to[@]}"; do
    rm -rf "${MIXED:?}/$id"
    [ "$3" = gregor ] || format_node "$id" || return 1
    start_node "$id" "$3"
  done
  read_on "${from[0]}" -c 500 && save_all "${from[0]}" "$before" || return 1
  for id in "${to[@]}" "${from[@]}"; do await 150 serves "$id" "${to[@]}" || return 1; done
  timeout 200 "$GREGOR" cluster drain "${from[@]}" --execute -b "$(at "${to[0]}")" || return 1
  for id in "${from[@]}"; do kill "${NODE_PID[$id]}"; done
  for id in "${from[@]}"; do
    wait "${NODE_PID[$id]}"
    unset "NODE_PID[$id]"
  done
  await 60 holds "${to[0]}" "ids(p['isrs']) == ids(p['replicas']) == [${2// /,}]" && save_all "${to[0]}" "$after" || return 1
  for file in "$before"/*; do cmp -n "$(wc -c <"$file")" "$file" "$after/${file##*/}" || return 1; done
  cmp <(read_txn read_committed "${to[0]}" | sort) <(sort "$MIXED/committed")
}

# serves NODE IDS...: the node knows these brokers as in service.
serves() {
  local id brokers
  brokers=$(kcat -b "$(at "$1")" -L) || return 1
  for id in "${@:2}"; do grep "broker $id at" <<<"$brokers" || return 1; done
}

# all_arrived: once, and in each partition in order.
all_arrived() {
  touch "$MIXED/enough"
  wait "$LOAD_PID" && [ -s "$MIXED/sent" ] || return 1
  read_on 1 -e && cut -d' ' -f2 "$MIXED/read" | sort -n | diff - "$MIXED/sent" && sort -s -k1,1n "$MIXED/read" | sort -c -k1,1n -k2,2n
}

replicas_are_equal() {
  local p id
  for p in 0 1 2; do
    for id in 2 3; do cmp <(cat "$MIXED/1/mixed-$p"/*.log) <(cat "$MIXED/$id/mixed-$p"/*.log) || return 1; done
  done
}

replicas_are_verified() {
  kafka org.apache.kafka.tools.LogDirsCommand --bootstrap-server "$(at 1)" --describe --topic-list mixed | grep -o '"mixed-[012]"' | wc -l | grep -x 9 || return 1
  # The tool never exits. It reports about once a second, however long its JVM has taken to start.
  java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$JARS/*" org.apache.kafka.tools.ReplicaVerificationTool --broker-list "$(at 1)" \
    --topics-include mixed --time -2 --report-interval-ms 500 >"$MIXED/verified" &
  PIDS+=($!)
  await 150 eval '[ "$(grep -c "max lag is 0" "$MIXED/verified")" -ge 8 ]'
  local reported=$?
  stop "${PIDS[-1]}" -KILL
  cat "$MIXED/verified"
  [ "$reported" = 0 ] && ! grep -qi "doesn't match" "$MIXED/verified"
}

# values_in ID PARTITION counts the values in a replica of the topic table.
values_in() { "$GREGOR" dump --print-data-log "$MIXED/$1/table-$2" | sed -n 's/.* payload: //p' | sort | uniq -c | xargs; }

# compact_on_both: gregor leads one partition and Kafka the other. Every replica keeps only the newest value of each key.
compact_on_both() {
  local id p value
  "$GREGOR" kafka-topics --bootstrap-server "$(at 1)" --create --topic table --replica-assignment 1:2:3,3:1:2 --config cleanup.policy=compact \
    --config min.compaction.lag.ms=0 --config segment.ms=500 --config min.cleanable.dirty.ratio=0 || return 1
  for value in old new last; do
    for p in 0 1; do
      if [ $value = last ]; then echo end:last; else seq -f "%g:$value" 30; fi | timeout 60 kcat -P -K: -t table -p $p -b "$(at 2)" || return 1
    done
    sleep 1 # the next record rolls the segment
  done
  for id in 1 2 3; do
    for p in 0 1; do await 90 eval "values_in $id $p | grep -x '1 last 30 new'" || return 1; done
  done
}

# back_up_both: brokers of both kinds lead partitions. The restored directories have the load and the committed transactions.
back_up_both() {
  local restored=$MIXED/restored result=0
  "$GREGOR" backup create "$MIXED/backup" -b "$(at 1)" && "$GREGOR" backup restore "$MIXED/backup" --data "$restored" || return 1
  "$GREGOR" serve --read-only --data "$restored/1" --data "$restored/2" --data "$restored/3" --listen "$(at 4)" >>"$LOG" 2>&1 &
  PIDS+=($!)
  await 60 serves 4 && cmp <(read_txn read_committed 4 | sort) <(sort "$MIXED/committed") &&
    timeout 60 kcat -b "$(at 4)" -C -q -e -t mixed -f '%k:%s\n' | sort -n | cmp - "$MIXED/sent" || result=1
  stop "${PIDS[-1]}"
  return $result
}

# repair_onto_kafka: only Kafka's broker 3 can take the replica of the absent broker 1.
repair_onto_kafka() {
  "$GREGOR" kafka-topics --bootstrap-server "$(at 2)" --create --topic repaired --replica-assignment 1:2 &&
    seq 1000 | timeout 60 kcat -P -t repaired -b "$(at 2)" &&
    "$GREGOR" configs set cluster gregor.self.repair.enable=true gregor.self.repair.absence.ms=5000 -b "$(at 2)" || return 1
  stop "${NODE_PID[1]}"
  await 120 eval 'kcat -b "$(at 2)" -L -t repaired | grep -E "replicas: (2,3|3,2), isrs: (2,3|3,2)$"' &&
    cmp <(cat "$MIXED/2/repaired-0"/*.log) <(cat "$MIXED/3/repaired-0"/*.log) &&
    "$GREGOR" configs set cluster gregor.self.repair.enable=false -b "$(at 2)" && start_node 1 gregor && in_sync 1,2,3
}

features() { kafka org.apache.kafka.tools.FeatureCommand --bootstrap-server "$(at "$1")" "${@:2}"; }

change_features() {
  local elr=eligible.leader.replicas.version
  features 1 describe | grep 'kraft.version.*FinalizedVersionLevel: 1' && ! features 1 downgrade --metadata 3.3-IV3 || return 1
  if [[ $KAFKA = 3.* ]]; then # whose brokers do not know it
    ! features 1 upgrade --feature $elr=1
    return
  fi
  features 3 disable --feature $elr && features 1 describe | grep "$elr.*FinalizedVersionLevel: 0" && features 1 upgrade --feature $elr=1
}

# change_voters: a second controller of gregor gets a vote, leads while the first has none, and loses it.
change_voters() {
  local tool=(kafka org.apache.kafka.tools.MetadataQuorumCommand --bootstrap-server "$(at 1)")
  new_node 8 controller "controller.quorum.bootstrap.servers=$(at 9)"
  start_node 8 gregor
  await 30 test -f "$MIXED/8/meta.properties" && await 60 "${tool[@]}" --command-config "$MIXED/8.properties" add-controller &&
    "$GREGOR" cluster remove-voter 9 -b "$(at 1)" && await 60 "$GREGOR" topics create under-8 -b "$(at 3)" &&
    await 60 "$GREGOR" cluster add-voter 9 -b "$(at 1)" &&
    "${tool[@]}" remove-controller -i 8 --controller-directory-id="$(sed -n 's/^directory.id=//p' "$MIXED/8/meta.properties")" &&
    await 60 "$GREGOR" cluster health -b "$(at 3)"
}

# replace_controller: its directory goes to the other side, while the brokers run.
replace_controller() {
  stop "${NODE_PID[8]:-}"
  stop "${NODE_PID[9]}"
  start_node 9 "$1"
  await 150 quorum_has_all
}

forget_node() {
  stop "${NODE_PID[$1]}"
  kafka org.apache.kafka.tools.ClusterTool unregister --bootstrap-server "$(at 1)" --id "$1" &&
    "$GREGOR" dump --cluster-metadata-decoder "$MIXED/9/__cluster_metadata-0"/*.log | grep UNREGISTER_BROKER_RECORD
}

end_cluster() {
  local id
  touch "$MIXED/enough"
  for id in 1 2 3 4 5 6 8 9; do stop "${NODE_PID[$id]:-}"; done
  NODE_PID=()
  for id in 1 2 3 4 5 6 9; do [ ! -d "$MIXED/$id" ] || "$GREGOR" check "$MIXED/$id" || only_kafkas_fault "$id" || return 1; done
}

# only_kafkas_fault ID: a broker of Kafka that copies many transactions in one fetch notes too high a last stable offset for aborted ones,
# and gregor check says so. That is let pass in directories which Kafka alone has filled.
only_kafkas_fault() {
  [ "$1" -le 3 ] && [ -d "$MIXED/after-kafka" ] || return 1
  "$GREGOR" check "$MIXED/$1" 2>&1 | grep '^damage:' >"$MIXED/damage" &&
    ! grep -v '\.txnindex .* entry {\(.*\) LastStableOffset:[0-9]*}, the log says {\1 LastStableOffset:' "$MIXED/damage"
}

mixed_cluster() {
  local most=$1 other=$2 failed=$FAILED POLL=0.5
  next() { [ "$FAILED" -gt "$failed" ] || check "under $most: $1" "${@:2}"; } # each builds on those before
  next "a broker of $other joins by a snapshot" begin_cluster "$most" "$other"
  next "a topic has replicas on both" begin_load
  next "transactions span both" transact 1
  next "a broker of $most is killed under load" replace_node 1 -KILL "$most"
  next "the broker of $other is killed under load" replace_node 3 -KILL "$other"
  next "the controller is killed; kafka-metadata-quorum sees everybody again" restart_controller "$most"
  [ "$most" = kafka ] || next "kafka-features changes a feature" change_features
  [ "$most" = kafka ] || next "kafka-metadata-quorum adds and removes a voter" change_voters
  next "$other takes over a broker's directory in place" replace_node 1 -TERM "$other"
  next "$other goes on with the open transactions of $most" transact 2
  [ "$most" = kafka ] || next "kafka-reassign-partitions moves all replicas to $other" move_to 1,3
  next "$other takes over the controller's directory, and gives it back" eval "replace_controller $other && replace_controller $most"
  if [ "$most" = kafka ]; then
    next "kafka takes the directories of gregor" eval "replace_node 1 -TERM kafka && replace_node 3 -TERM kafka"
    next "the whole cluster moves to brokers of gregor; every record is there" move_cluster "1 2 3" "4 5 6" gregor
    next "and back to brokers of kafka" move_cluster "4 5 6" "1 2 3" kafka
  else
    next "gregor takes the directory back" eval "move_to 1,2,3 && replace_node 1 -TERM gregor"
    next "gregor cluster takes the throttles away, and finds all well" all_is_well
  fi
  next "a group reads every record, once and in order" all_arrived
  next "the replicas have the same bytes" await 30 replicas_are_equal
  [ "$most" = kafka ] || next "kafka-log-dirs and kafka-replica-verification see them" replicas_are_verified
  if [ "$most" = gregor ]; then
    next "replicas of both compact a topic" compact_on_both
    next "a backup from brokers of both restores" back_up_both
    next "self-repair moves a replica to the broker of kafka" repair_onto_kafka
  fi
  next "kafka-cluster unregisters a broker" forget_node 3
  check "under $most: gregor check finds nothing in any directory" end_cluster
}

# CONTROLLER=kafka or CONTROLLER=gregor runs only the cluster under that controller.
[ "${CONTROLLER:-}" = gregor ] || mixed_cluster kafka gregor
[ "${CONTROLLER:-}" = kafka ] || mixed_cluster gregor kafka
