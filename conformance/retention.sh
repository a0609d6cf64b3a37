# shellcheck shell=bash
# Kafka Streams and Kafka Connect run while their topics get a short retention by mistake; sourced by run.

# shellcheck source=/dev/null
. ./backup/applications.sh

SLIP=$WORK/retention
REPARTITION=counter-counts-repartition
# The topics whose old records are still needed: by the audit, by a new state store, and by a restarted Connect worker.
COMPACTED=(counter-counts-changelog connect-configs connect-offsets)
NEEDED=(orders lines "${COMPACTED[@]}")
# The applications lag by a few seconds. With less, they would skip records, as on Kafka.
SHORT_RETENTION=20s

on_node() { "$GREGOR" "$@" -b "${BROKER:?}"; }
log_starts() { on_node topics describe "$1" --json | jq -c '[.. | objects | select(has("leader")) | .start]'; }
has_lost_records() { log_starts "$1" | jq -e 'any(. > 0)'; }
has_records() { on_node topics describe "$1" --json | jq -e 'any(.. | objects | select(has("leader")); .end > 0)'; }
is_undeletable() { on_node topics undelete-records "$1" --dry-run | grep -E '[1-9][0-9,]* offsets?'; }
is_compacted() { on_node configs get "topic:$1" cleanup.policy --json | jq -e '.configs[0].value == "compact"'; }
starts_at_zero() { log_starts "$1" | jq -e 'length > 0 and all(. == 0)'; }
connect_api() { curl -fsS --max-time 30 -H 'Content-Type: application/json' "http://127.0.0.1:$CONNECT_PORT/$1" "${@:2}"; }

build_clients() {
  need jq curl && build_applications "$SLIP" &&
    mvn -q -B -f java/pom.xml dependency:copy -Dartifact="org.apache.kafka:connect-file:$KAFKA" -DoutputDirectory="$SLIP/plugins"
}

start_node() {
  local keys=(log.retention.check.interval.ms=1000 log.initial.task.delay.ms=0 log.roll.ms=2000 log.cleaner.backoff.ms=1000
    offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2)
  start_gregor "$SLIP/data" "${keys[@]/#/--set=}" && on_node topics create orders counted invoices -p 3 && on_node topics create lines -p 1
}

start_worker() {
  printf '%s\n' "bootstrap.servers=$BROKER" group.id=connect "listeners=http://127.0.0.1:$CONNECT_PORT" plugin.discovery=service_load \
    {key,value}.converter=org.apache.kafka.connect.storage.StringConverter offset.flush.interval.ms=1000 scheduled.rebalance.max.delay.ms=0 \
    config.storage.topic=connect-configs offset.storage.topic=connect-offsets status.storage.topic=connect-status \
    {config,offset,status}.storage.replication.factor=1 {offset,status}.storage.partitions=1 >"$SLIP/worker.properties"
  java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -cp "$JARS/*:$SLIP/plugins/*" \
    org.apache.kafka.connect.cli.ConnectDistributed "$SLIP/worker.properties" >>"${LOG:?}" 2>&1 &
  WORKER_PID=$!
  PIDS+=($!)
  POLL=1 await 180 connect_api health
}

add_sink() { # NAME: it copies the topic "lines" to the file NAME
  connect_api "connectors/$1/config" -X PUT -d "{\"connector.class\": \"FileStreamSink\", \"topics\": \"lines\", \"file\": \"$SLIP/$1\"}"
}

start_connect() {
  local line=0
  : >"$SLIP/input"
  CONNECT_PORT=$(free_port)
  start_worker && add_sink output || return 1
  connect_api connectors/input/config -X PUT -d "{\"connector.class\": \"FileStreamSource\", \"topic\": \"lines\", \"file\": \"$SLIP/input\"}" || return 1
  while sleep 0.2; do echo $((++line)); done >>"$SLIP/input" &
  WRITER_PID=$!
  PIDS+=($!)
  POLL=1 await 120 test -s "$SLIP/output" && await 60 has_records connect-offsets # an empty topic gets no grace period
}

connectors_run() {
  connect_api 'connectors?expand=status' | tee -a "$LOG" |
    jq -e 'has("input") and has("output") and all(.[].status; .connector.state == "RUNNING" and [.tasks[].state] == ["RUNNING"])'
}

has_input() { POLL=1 await 120 cmp "$SLIP/input" "$SLIP/$1" || { diff "$SLIP/input" "$SLIP/$1" | head; false; }; } # FILE

start_streams() { applications start "$BROKER" && POLL=1 await 300 has_lost_records "$REPARTITION"; }

# shorten also removes compaction, as an AlterConfigs request does that leaves out cleanup.policy.
shorten() {
  local topic
  on_node topics alter "${NEEDED[@]}" "$REPARTITION" -c "retention.ms=$SHORT_RETENTION" -c cleanup.policy=delete 2>&1 | tee -a "$LOG" |
    grep -F 'retention.ms=20000 is 20 seconds' || return 1
  for topic in "${NEEDED[@]}"; do
    POLL=1 await 120 is_undeletable "$topic" || return 1
  done
}

set_back() {
  on_node topics alter orders lines "$REPARTITION" -c retention.ms=-1 &&
    on_node topics alter "${COMPACTED[@]}" -c cleanup.policy=compact --delete-config retention.ms
}

# undelete_all also checks that the records which Streams itself has purged stay deleted.
undelete_all() {
  local topic
  on_node topics undelete-records "${NEEDED[@]}" || return 1
  for topic in orders lines; do await 20 starts_at_zero "$topic" || return 1; done
  for topic in "${COMPACTED[@]}"; do is_compacted "$topic" || return 1; done # compaction moves their log start offsets too
  on_node topics undelete-records "$REPARTITION" # it has nothing to undo if Streams has purged all records from before the change
  on_node topics alter "$REPARTITION" -c retention.ms=-1 && has_lost_records "$REPARTITION" && on_node cluster health
}

restart_worker() {
  stop "$WORKER_PID"
  seq -f 'after the restart %g' 10 >>"$SLIP/input"
  start_worker && POLL=1 await 120 connectors_run && has_input output
}

new_sink_has_input() { add_sink second && has_input second; }

retention_suite() {
  local failed=${FAILED:?} pid round
  rm -rf "$SLIP" && mkdir -p "$SLIP"
  check "the applications are built" build_clients
  check "the node starts" start_node
  [ "$FAILED" = "$failed" ] || return
  run_applications "$SLIP" Applications
  pid=$!
  check "Streams runs, and purges its repartition topic" start_streams
  check "Connect copies a file through a topic" start_connect
  for round in "set back first" "not set back"; do
    check "$round: a short retention deletes records of the input, changelog and Connect topics" shorten
    [ "$round" != "set back first" ] || check "$round: the configs are accepted" set_back
    check "$round: undelete-records brings the records back" undelete_all
    check "$round: no connector has failed" connectors_run
  done
  stop "${WRITER_PID:-}"
  check "Streams has run throughout" applications stop
  check "each order is counted exactly once, also in a store that is rebuilt from the changelog" \
    applications exactly-once "$BROKER" "$(date -u +%FT%T.%NZ)"
  stop "$pid" -KILL
  check "Connect has copied each line exactly once" has_input output
  check "a restarted worker has its connectors and offsets" restart_worker
  check "a new sink gets all lines" new_sink_has_input
  stop "${WORKER_PID:-}" -KILL
  stop "${GREGOR_PID:?}"
}

retention_suite
