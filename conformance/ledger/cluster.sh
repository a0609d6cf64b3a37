# shellcheck shell=bash
# Three combined nodes under verified load, for the suites drills, migration and upgrade. The functions begin with trio_.

declare -A TRIO_PID
TRIO_LOAD=

# trio_new NAME static|dynamic writes the configuration files. Node N listens on TRIO_PORTS[N], and its controller on
# TRIO_PORTS[N+3]. Each node takes metadata snapshots at other offsets.
trio_new() {
  local id quorum=() key=voters
  TRIO=$WORK/$1 TRIO_FAILED=$FAILED
  rm -rf "$TRIO" && mkdir -p "$TRIO/state" && go build -o "$WORK/ledger" ./ledger || return 1
  read -ra TRIO_PORTS < <(free_port 7)
  for id in 1 2 3; do quorum+=("$id@$(trio_at $((id + 3)))"); done
  [ "$2" = static ] || key=bootstrap.servers quorum=("${quorum[@]#*@}")
  for id in 1 2 3; do
    printf '%s\n' "node.id=$id" process.roles=broker,controller controller.listener.names=CONTROLLER "log.dirs=$TRIO/state/$id" \
      "listeners=PLAINTEXT://$(trio_at $id),CONTROLLER://$(trio_at $((id + 3)))" "controller.quorum.$key=${quorum[0]},${quorum[1]},${quorum[2]}" \
      "metadata.log.max.record.bytes.between.snapshots=$((id * 700 + 1000))" initial.broker.registration.timeout.ms=300000 \
      log.cleaner.dedupe.buffer.size=4000000 log.index.size.max.bytes=100000 >"$TRIO/$id.properties"
  done
}

# trio_step NAME CMD... is check, unless an earlier step of this cluster has failed.
trio_step() { [ "$FAILED" -gt "$TRIO_FAILED" ] || POLL=0.5 check "${TRIO##*/}: $1" "${@:2}"; }

trio_at() { echo "127.0.0.1:${TRIO_PORTS[$1]}"; }
trio_brokers() { echo "$(trio_at 1),$(trio_at 2),$(trio_at 3)"; }

# trio_start kafka|BINARY ID...
trio_start() {
  local id
  for id in "${@:2}"; do
    if [ "$1" = kafka ]; then
      start_kafka "$TRIO/$id.properties"
    else
      "$1" serve --config "$TRIO/$id.properties" >>"$LOG" 2>&1 &
      PIDS+=($!)
    fi
    TRIO_PID[$id]=$!
  done
}

trio_ended() { ! kill -0 "${TRIO_PID[$1]}"; }

# trio_stop ID... stops nodes together. Kafka's shutdown waits five minutes for a quorum, so a node is killed after 20 s.
trio_stop() {
  local id
  for id; do kill "${TRIO_PID[$id]}" || return 1; done
  for id; do
    await 20 trio_ended "$id" || stop "${TRIO_PID[$id]}" -KILL
    unset "TRIO_PID[$id]"
  done
}

# trio_kill ID... kills nodes together.
trio_kill() {
  local id
  for id; do kill -KILL "${TRIO_PID[$id]}" || return 1; done
  for id; do
    wait "${TRIO_PID[$id]}"
    unset "TRIO_PID[$id]"
  done
}

trio_serves() { await 240 "$GREGOR" topics list -b "$(trio_at "$1")"; }

trio_healthy() {
  local id
  for id in 1 2 3; do
    await 240 "$GREGOR" cluster health -b "$(trio_at $id)" || "$GREGOR" cluster health -b "$(trio_at $id)" || return 1
  done
}

trio_topics() {
  local n
  for n in 1 2; do "$GREGOR" topics create "isr$n" -p 3 -r 3 --config "min.insync.replicas=$n" -b "$(trio_brokers)" || return 1; done
}

trio_begin_load() {
  touch "$TRIO/state/acknowledged"
  "$WORK/ledger" produce "$(trio_brokers)" "$TRIO/state/acknowledged" 3 isr1 isr2 >>"$LOG" 2>&1 &
  TRIO_LOAD=$!
  PIDS+=($!)
}

# trio_progressed LINES: each partition has acknowledged a record since the list had that many lines.
trio_progressed() { [ "$(tail -n "+$(($1 + 1))" "$TRIO/state/acknowledged" | cut -d' ' -f1,2 | sort -u | wc -l)" -eq 6 ]; }

# trio_verify: the cluster is healthy, all partitions accept records, and it serves all that it ever acknowledged.
trio_verify() {
  trio_healthy && await 90 trio_progressed "$(wc -l <"$TRIO/state/acknowledged")" &&
    "$WORK/ledger" verify "$(trio_brokers)" "$TRIO/state/acknowledged" 3 isr1 isr2
}

# trio_change_metadata writes enough metadata for a snapshot on each running node.
trio_change_metadata() {
  local n
  for n in 1 2 3; do
    await 60 "$GREGOR" configs set topic:isr1 "leader.replication.throttled.replicas=$(seq -s, -f "%g:$RANDOM" 200)" -b "$(trio_brokers)" || return 1
  done
}

# trio_end stops the nodes, and then the load.
trio_end() {
  trio_stop "${!TRIO_PID[@]}"
  local status=$?
  [ -z "$TRIO_LOAD" ] || stop "$TRIO_LOAD"
  TRIO_LOAD='' TRIO_PID=()
  return "$status"
}
