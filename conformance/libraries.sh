# shellcheck shell=bash
# Eight client libraries in the events of an ordinary cluster; sourced by run. libraries/doc.go describes the matrix.
# PARTS can name gregor and kafka, and EVENTS some of the events. All events, and Kafka, run only with LONG=1 or if they are named.

LIBRARIES=$WORK/libraries

choose_parts gregor kafka || return

build_libraries() {
  need mkfs.ext4:e2fsprogs ip:iproute2 node:nodejs npm && { python3 -m pip -V || install_package python3-pip; } &&
    rm -rf "$LIBRARIES" && mkdir -p "$LIBRARIES" && cp libraries/{pythonclients.py,nodeclients.js} "$LIBRARIES" &&
    go build -o "$LIBRARIES/" ./libraries ./libraries/goclients &&
    python3 -m pip install -q --target "$LIBRARIES/python" confluent-kafka==2.16.2 kafka-python==3.0.13 aiokafka==0.15.0 &&
    npm install --silent --prefix "$LIBRARIES" kafkajs@2.2.4 &&
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$JARS/*" -d "$LIBRARIES/classes" java/libraries/Libraries.java
}

run_libraries() {
  local brokers=${CHOSEN_PARTS[*]} events=${EVENTS:-}
  [ -n "${LONG:-}${PARTS:-}" ] || brokers=gregor
  # In these events no request is in flight when something fails, so their results do not depend on the machine's speed.
  [ -n "${LONG:-}${PARTS:-}$events" ] || events="corruption accepted-hold restore promotion added-partition idle-group"
  PYTHONPATH=$LIBRARIES/python LIMIT=7200 counted \
    setpriv --pdeathsig KILL unshare --mount --net --pid --mount-proc --kill-child \
    "$LIBRARIES/libraries" -gregor "$GREGOR" -dir "$LIBRARIES/cells" -programs "$LIBRARIES" -brokers "$brokers" -events "$events" \
    java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:-PrintWarnings -Xverify:none \
    -XX:SharedArchiveFile="$JARS/classes.jsa" -Xlog:disable "${LOG4J[@]}" -cp "$JARS/*:$LIBRARIES/classes"
}

failed_before_libraries=$FAILED
check "the clients are built" build_libraries
[ "$FAILED" -gt "$failed_before_libraries" ] || run_libraries
