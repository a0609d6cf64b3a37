# Groups and transactions beside a real Kafka; sourced by run.

both_up() {
  go build -o "$WORK/differential" ./differential && rm -rf "$WORK/groups-gregor" &&
    new_real_kafka "$WORK/groups" "${GROUP_KEYS[@]}" && real_kafka up && start_gregor "$WORK/groups-gregor" "${GROUP_KEYS[@]/#/--set=}"
}

# members: of group live, if it is a stable consumer group, with what they have.
members() {
  "$GREGOR" groups describe live --json -b "$BROKER" | python3 -c '
import json, sys
g = json.load(sys.stdin)
assert (g["type"], g["state"]) == ("consumer", "Stable") and all(p["lag"] == 0 for p in g["partitions"])
for m in sorted(g["members"], key=lambda m: m["id"]): print(m["id"], m["assigned"]["live"])'
}

# join_live NAME classic|consumer
join_live() {
  java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -cp "$JARS/*" org.apache.kafka.tools.consumer.ConsoleConsumer \
    --bootstrap-server "$BROKER" --topic live --group live --from-beginning --consumer-property "group.protocol=$2" \
    --consumer-property auto.commit.interval.ms=200 --consumer-property metadata.recovery.strategy=none >"$REAL_DIR/read-$1" &
  PIDS+=($!) READERS+=($!)
  await 90 eval '[ "$(members | tee "$REAL_DIR/members" | wc -l)" = ${#READERS[@]} ]'
}

# all_read ROUND: the members are who they were, and have read further records once.
all_read() {
  seq -f "record-$1-%g" 200 | tee -a "$REAL_DIR/sent" | sed 's/.*/&:&/' | timeout 90 kcat -P -K: -t live -b "$BROKER" -X transactional.id=live -m 60 &&
    { await 90 same_as_expected || same_as_expected; }
}

# same_as_expected checks the records that were read, and then the members.
same_as_expected() {
  cmp <(sort "$REAL_DIR/sent") <(grep -hs ^record "$REAL_DIR"/read-* | sort) && { members | diff "$REAL_DIR/members" -; }
}

begin_live() {
  BROKER=127.0.0.1:$REAL_PORT READERS=()
  "$GREGOR" topics create live -p 4 -b "$BROKER" && join_live a consumer && join_live b classic && all_read 1
}

roll_protocol() {
  rm -rf "$WORK/rolling" && python3 -m pip install -q --no-compile --target "$WORK/rolling/python" confluent-kafka==2.16.2 &&
    PYTHONPATH=$WORK/rolling/python python3 groups/rolling.py "$BROKER" "$WORK/rolling" \
      java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -cp "$JARS/*"
}

POLL=0.5
check "kafka and gregor start" both_up
counted "$WORK/differential" -seeds 60 -only groups,transactions,api-versions "127.0.0.1:$REAL_PORT" "$BROKER"
check "Java and librdkafka consumers change the protocol one by one, and back" roll_protocol
stop "$GREGOR_PID"
check "kafka-dump-log decodes gregor's records of groups" decodes "$WORK/groups-gregor" __consumer_offsets offsets
check "and those of transactions" decodes "$WORK/groups-gregor" __transaction_state transaction-log
check "Java consumers of both protocols share a group under kafka" begin_live
check "gregor takes the directory, and they go on" eval 'real_kafka down && gregor_in_place && all_read 2'
check "two more join" eval 'join_live c classic && join_live d consumer && all_read 3'
check "gregor is killed, and they go on" eval 'stop "$GREGOR_PID" -KILL && gregor_in_place && all_read 4'
check "kafka takes the directory back, and they go on" eval 'stop "$GREGOR_PID" && kafka_takes_over && all_read 5'
unset POLL
for pid in "${READERS[@]}" "$KAFKA_PID"; do stop "$pid" -KILL; done
