# shellcheck shell=bash
# Share groups and streams groups, compared with a real Kafka; sourced by run. PARTS chooses among differential, clients
# and moves. SEEDS is the number of random sequences in each part of differential.

GROUP_CLASSES=$WORK/group-classes

choose_parts differential clients moves || return

build_group_clients() {
  go build -o "$WORK/differential" ./differential &&
    mvn -q -B -f java/groups/pom.xml -Dkafka.version="$KAFKA" dependency:copy-dependencies \
      -DoutputDirectory="$GROUP_CLASSES/$KAFKA" -DincludeArtifactIds=kafka-streams,rocksdbjni &&
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$JARS/*:$GROUP_CLASSES/$KAFKA/*" -d "$GROUP_CLASSES" java/groups/*.java
}

start_both_brokers() {
  rm -rf "$WORK/share-gregor" "$WORK/share-tmp" && mkdir "$WORK/share-tmp" &&
    new_real_kafka "$WORK/share" "${GROUP_KEYS[@]}" && real_kafka up && start_gregor "$WORK/share-gregor" "${GROUP_KEYS[@]/#/--set=}"
}

# tell COMMAND...: sends a command to the program Live, and succeeds if its response is "ok".
tell() {
  local response
  echo "$*" >&"${LIVE[1]}" && read -r -t 600 response <&"${LIVE[0]}" && echo "$response" && [[ $response = ok* ]]
}

kafka_to_gregor() { real_kafka down && gregor_in_place && tell verify; }
crash_gregor() { stop "$GREGOR_PID" -KILL && gregor_in_place && tell verify; }
gregor_to_kafka() { stop "$GREGOR_PID" && kafka_takes_over && tell verify; }
lead() { tell lead "$@" && tell verify; }

# join_gregor adds broker 2 to the cluster of the real Kafka.
join_gregor() {
  local port
  port=$(free_port)
  {
    grep -vE '^(process.roles|node.id|listeners|advertised.listeners|log.dirs)=' "$REAL_DIR/server.properties"
    printf '%s\n' process.roles=broker node.id=2 "listeners=PLAINTEXT://127.0.0.1:$port" "log.dirs=$REAL_DIR/second"
  } >"$REAL_DIR/second.properties"
  "$GREGOR" serve --config "$REAL_DIR/second.properties" >>"$LOG" 2>&1 &
  GREGOR_PID=$!
  PIDS+=($!)
  await 60 "$GREGOR" topics list -b "127.0.0.1:$port" && lead 1 1 1
}

# move_live_groups stops at the first failure, because each step builds on the previous one.
move_live_groups() {
  local failed=${FAILED:?} roles group share data live_pid names=([1]=kafka [2]=gregor)
  unless_failed() { [ "$FAILED" -gt "$failed" ] || check "$@"; }
  coproc LIVE { exec "${GROUP_JAVA[@]}" Live "127.0.0.1:$REAL_PORT" 2>>"$LOG"; }
  live_pid=$!
  PIDS+=("$live_pid")
  unless_failed "a share group and a streams group run under kafka" tell verify
  unless_failed "gregor takes the directory, and they continue" kafka_to_gregor
  unless_failed "gregor is killed, and they continue" crash_gregor
  unless_failed "kafka takes the directory back, and they continue" gregor_to_kafka
  unless_failed "a gregor broker joins the cluster" join_gregor
  # Each step moves one role, and the steps cover all eight combinations.
  for roles in "1 1 2" "1 2 2" "1 2 1" "2 2 1" "2 2 2" "2 1 2" "2 1 1" "1 1 1"; do
    read -r group share data <<<"$roles"
    unless_failed "group coordinator on ${names[group]}, share coordinator on ${names[share]}, partitions on ${names[data]}" lead "$group" "$share" "$data"
  done
  unless_failed "every record was acknowledged and counted, none of them twice" tell finish
  stop "$live_pid" -KILL
  stop "$GREGOR_PID"
}

share_streams() {
  local failed=$FAILED part
  local -x POLL=0.5
  GROUP_JAVA=(java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -Djava.io.tmpdir="$WORK/share-tmp"
    -cp "$JARS/*:$GROUP_CLASSES/$KAFKA/*:$GROUP_CLASSES")
  check "the clients are built" build_group_clients
  check "kafka and gregor start" start_both_brokers
  [ "$FAILED" = "$failed" ] || return
  if has_part differential; then
    for part in share-{groups,partitions,state,limits} streams-{groups,limits}; do
      counted "$WORK/differential" -seeds "${SEEDS:-30}" -only "$part" "127.0.0.1:$REAL_PORT" "$BROKER"
    done
  fi
  if has_part clients; then
    counted "${GROUP_JAVA[@]}" Checks "kafka=127.0.0.1:$REAL_PORT" "gregor=$BROKER"
    stop "$GREGOR_PID"
    check "kafka-dump-log decodes gregor's records of the groups" decodes "$WORK/share-gregor" __consumer_offsets offsets
    check "and those of the share coordinator" decodes "$WORK/share-gregor" __share_group_state share-group-state
  fi
  stop "$GREGOR_PID"
  if has_part moves; then move_live_groups; fi
  stop "$KAFKA_PID" -KILL
}

share_streams
