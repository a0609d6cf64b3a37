# Shared by the suites in this folder; sourced by run.

KAFKA=${KAFKA:-4.4.0}
WORK=${WORK:-$PWD/.work}
PASSED=0 FAILED=0
PIDS=()
LOG4J=(-Dlog4j2.configurationFile="$PWD/java/log4j2.xml" -Dlog4j.configuration="file:$PWD/java/log4j.properties")

# The configuration that conformance/differential needs. The short intervals spare live members long waits.
GROUP_KEYS=(group.initial.rebalance.delay.ms=0 group.streams.initial.rebalance.delay.ms=0 group.consumer.assignors=range
  group.{consumer,share,streams}.{assignment.interval.ms=0,{min.,}heartbeat.interval.ms=300}
  group.share.min.record.lock.duration.ms=1000 group.share.max.size=50 group.share.max.share.sessions=64
  errors.deadletterqueue.auto.create.topics.enable=true offsets.topic.num.partitions=2
  {transaction.state.log,share.coordinator.state.topic}.{num.partitions=2,replication.factor=1,min.isr=1})

# Several runs may install at the same time, which neither apt nor Maven's local repository allows.
mvn() { flock "${TMPDIR:-/tmp}/gregor-conformance.lock" mvn "$@"; }
apt-get() { flock "${TMPDIR:-/tmp}/gregor-conformance.lock" apt-get -o DPkg::Lock::Timeout=600 "$@"; }

# prepare: the scratch folder, the binary, the clients.
prepare() {
  mkdir -p "$WORK"
  WORK=$(cd "$WORK" && pwd)
  LOG=$WORK/log.txt
  : >"$LOG"
  trap stop_all EXIT
  if [ -z "${GREGOR:-}" ]; then
    GREGOR=$WORK/gregor
    (cd .. && CGO_ENABLED=0 go build -o "$GREGOR" ./cmd/gregor) || exit 1
  fi
  go build -o "$WORK/clients" ./clients || exit 1
  need kcat || exit 1
  java_tools || exit 1
}

need() { # COMMAND[:PACKAGE]...: each is in that package of Debian, or else in the one of its name
  local name
  for name; do command -v "${name%:*}" >/dev/null || install_package "${name#*:}" || return 1; done
}

# from_conda_forge PACKAGE installs a package that Debian lacks, and puts its programs on PATH.
from_conda_forge() {
  local dir=$WORK/conda-${1%%[<>=]*}
  if [ ! -d "$dir/bin" ]; then
    command -v micromamba >/dev/null || { echo "install $1, or micromamba so that this suite can install it"; return 1; }
    flock "${TMPDIR:-/tmp}/gregor-conformance.lock" micromamba create -qy -p "$dir" -c conda-forge "$1" || return 1
  fi
  PATH=$dir/bin:$PATH
}

install_package() {
  echo "installing $1"
  { apt-get update -qq && apt-get install -y -qq "$1"; } >>"$LOG" 2>&1 || { echo "$1 cannot be installed, see $LOG"; return 1; }
}

# java_tools: Kafka and its tools as $WORK/java-VERSION/*.jar, from Maven Central.
java_tools() {
  JARS=${JARS_IN:-$WORK}/java-$KAFKA
  mkdir -p "$JARS" && (flock 9 && { [ -f "$JARS/.complete" ] || fetch_jars; }) 9>"$JARS/.lock"
}

fetch_jars() {
  echo "fetching Kafka $KAFKA's jars"
  mvn -q -B -f java/pom.xml -Dkafka.version="$KAFKA" dependency:copy-dependencies -DoutputDirectory="$JARS" -DincludeScope=runtime >>"$LOG" 2>&1 ||
    { echo "Maven did not bring Kafka $KAFKA, see $LOG"; return 1; }
  archive_classes
  touch "$JARS/.complete"
}

# archive_classes saves the classes that a tool loads, which spares every later JVM about a second of CPU time.
# A JVM works without the archive too.
archive_classes() {
  start_gregor "$WORK/archive-data" &&
    java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit="$JARS/classes.jsa" "${LOG4J[@]}" -cp "$JARS/*" \
      org.apache.kafka.tools.TopicCommand --bootstrap-server "$BROKER" --list >/dev/null 2>&1
  stop "$GREGOR_PID"
}

# kafka CLASS ARGS...: a main class of Kafka's, plain java -cp.
kafka() {
  java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:SharedArchiveFile="$JARS/classes.jsa" -Xlog:disable "${LOG4J[@]}" -cp "$JARS/*" "$@"
}
console_producer() { kafka org.apache.kafka.tools.ConsoleProducer --bootstrap-server "$BROKER" "$@"; }
console_consumer() { kafka org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server "$BROKER" "$@"; }
dump_log() { kafka org.apache.kafka.tools.DumpLogSegments "$@"; }

# free_port [COUNT] prints unused ports. A server may bind one much later, or again after a restart, so nothing else may get
# it meanwhile: the ports are below the range from which the kernel picks, and concurrent runs share one counter.
free_port() {
  python3 - "${1:-1}" "${TMPDIR:-/tmp}/gregor-conformance-$UID.ports" <<'END'
import fcntl, socket, sys

with open(sys.argv[2], "a+") as counter:
    fcntl.flock(counter, fcntl.LOCK_EX)
    counter.seek(0)
    last, ports = int(counter.read() or 0), []
    while len(ports) < int(sys.argv[1]):
        last = (last + 1) % 5000
        try:
            socket.create_server(("127.0.0.1", 12000 + last)).close()
            ports.append(12000 + last)
        except OSError:
            pass
    counter.truncate(0)
    counter.write(str(last))
print(*ports)
END
}

# await SECONDS CMD...: until CMD succeeds, every POLL seconds.
await() {
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { echo "gave up waiting for: $*"; return 1; }
    sleep "${POLL:-0.1}"
  done
}

# start_gregor DATA [FLAGS...]: sets BROKER and GREGOR_PID. Some checks write records of long ago,
# which retention would delete half a minute after the start.
start_gregor() {
  local data=$1 port
  shift
  port=$(free_port)
  "$GREGOR" serve --data "$data" --listen "127.0.0.1:$port" --set group.initial.rebalance.delay.ms=0 --set log.retention.ms=-1 "$@" >>"$LOG" 2>&1 &
  GREGOR_PID=$!
  PIDS+=("$GREGOR_PID")
  BROKER=127.0.0.1:$port
  await 20 "$GREGOR" topics list -b "$BROKER"
}

# new_real_kafka DIR [KEY=VALUE...]: a real Kafka that was never started, with its data in
# DIR/data. real_kafka up|down starts and stops it; clients reach it on REAL_PORT.
new_real_kafka() {
  REAL_DIR=$1
  shift
  REAL_PORT=$(free_port) REAL_CONTROLLER=$(free_port)
  rm -rf "$REAL_DIR" && mkdir -p "$REAL_DIR" || return 1
  sed "s|PORT|$REAL_PORT|g; s|CONTROLLER_AT|$REAL_CONTROLLER|g; s|DIR|$REAL_DIR/data|g" java/server.properties >"$REAL_DIR/server.properties"
  printf '%s\n' "$@" >>"$REAL_DIR/server.properties"
  format_storage "$REAL_DIR/server.properties"
}
format_storage() { # CONFIG [FLAGS...]
  kafka kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c "$@" >>"$LOG" 2>&1 ||
    kafka org.apache.kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c "$@" >>"$LOG" 2>&1
}
start_kafka() { # CONFIG; $! is the process
  java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:SharedArchiveFile="$JARS/classes.jsa" -Xlog:disable "${LOG4J[@]}" -cp "$JARS/*" \
    kafka.Kafka "$1" >>"$LOG" 2>&1 &
  PIDS+=($!)
}
real_kafka() { # up | down
  if [ "$1" = down ]; then stop "$KAFKA_PID"; return; fi
  start_kafka "$REAL_DIR/server.properties"
  KAFKA_PID=$!
  await 150 "$GREGOR" topics list -b "127.0.0.1:$REAL_PORT"
}

# gregor_in_place: of the real Kafka, on its server.properties.
gregor_in_place() {
  "$GREGOR" serve --config "$REAL_DIR/server.properties" >>"$LOG" 2>&1 &
  GREGOR_PID=$!
  PIDS+=($!)
  await 20 "$GREGOR" topics list -b "127.0.0.1:$REAL_PORT"
}

# kafka_takes_over starts Kafka twice, first on a port that the members do not know, as docs/migration.md advises. A single
# gregor node stays registered as the leader when it stops, so Kafka's first startup loads its group coordinator, fences the
# broker and loads the coordinator again. If the two loads overlap, Kafka 4.4 serves the groups before they are loaded.
kafka_takes_over() {
  local port
  port=$(free_port)
  sed "s/:$REAL_PORT\b/:$port/" "$REAL_DIR/server.properties" >"$REAL_DIR/unknown-port.properties" &&
    start_kafka "$REAL_DIR/unknown-port.properties" && KAFKA_PID=$! && await 150 "$GREGOR" topics list -b "127.0.0.1:$port" &&
    real_kafka down && real_kafka up
}

# decodes DIR TOPIC DECODER: kafka-dump-log says of each record what gregor dump says, apart from its marks.
decodes() {
  local files
  files=$(ls "$1/$2"-*/*.log | paste -sd,)
  # Type 10902 holds the offsets of deleted topics, which Kafka must skip.
  local parked='s/ key: (Unknown record type 10902 at |\{"type":"10902",).*/ key: type 10902/'
  dump_log "--$3-decoder" --files "$files" >"$REAL_DIR/dump" && sed -Ei "$parked" "$REAL_DIR/dump" &&
    grep -c payload "$REAL_DIR/dump" && ! grep -i 'error\|unknown' "$REAL_DIR/dump" &&
    "$GREGOR" dump "--$3-decoder" ${files//,/ } | sed -E -e "$parked" -e 's/ transaction: (aborted|unresolved)//' | cmp - "$REAL_DIR/dump"
}

stop() { # stop PID [SIGNAL]: how the process ended does not matter
  kill "${2:--TERM}" "$1" 2>/dev/null
  wait "$1" 2>/dev/null
  return 0
}

# stop_all: the id of a process that has ended long ago may be a stranger's by now.
stop_all() {
  local p
  for p in "${PIDS[@]}"; do ! grep -qsx "PPid:.$$" "/proc/$p/status" || stop "$p" -KILL; done
}

# check NAME CMD...: one line of the result; what CMD prints goes to the log. A failure is followed by the end of
# its part of the log, because a CI run keeps only the output.
check() {
  local name=$1 rc from began=$SECONDS
  shift
  echo "== $name" >>"$LOG"
  from=$(wc -c <"$LOG")
  "$@" >>"$LOG" 2>&1 </dev/null
  rc=$?
  if [ $rc -eq 0 ]; then
    PASSED=$((PASSED + 1))
    echo "ok   $name"
  else
    FAILED=$((FAILED + 1))
    echo "FAIL $name (exit $rc after $((SECONDS - began)) s, see $LOG)"
    tail -c "+$((from + 1))" "$LOG" | grep -v '^[[:space:]]*at ' | tail -n 25 | cut -c1-240 | sed 's/^/     /'
  fi
}

# counted CMD...: a program of ours that prints "ok NAME" and "FAIL NAME" lines itself.
counted() {
  local out=$WORK/counted.txt
  timeout "${LIMIT:-300}" "$@" 2>>"$LOG" | tee "$out"
  local rc=${PIPESTATUS[0]}
  PASSED=$((PASSED + $(grep -c '^ok ' "$out")))
  local bad
  bad=$(grep -c '^FAIL ' "$out")
  if [ "$rc" -ne 0 ] && [ "$bad" -eq 0 ]; then
    echo "FAIL $1 ended with $rc"
    bad=1
  elif [ "$bad" -eq 0 ] && ! grep -q '^ok ' "$out"; then
    echo "FAIL $1 has checked nothing"
    bad=1
  fi
  FAILED=$((FAILED + bad))
}

# choose_parts PART... sets CHOSEN_PARTS to the parts that PARTS names, or to all of them.
choose_parts() {
  local part
  read -ra CHOSEN_PARTS <<<"${PARTS:-}"
  [ ${#CHOSEN_PARTS[@]} -gt 0 ] || CHOSEN_PARTS=("$@")
  for part in "${CHOSEN_PARTS[@]}"; do
    [[ " $* " = *" $part "* ]] || { check "there is no part $part; the parts are: $*" false; return 1; }
  done
}
has_part() { [[ " ${CHOSEN_PARTS[*]} " = *" $1 "* ]]; }

run_suite() { # SUITE[:PART,PART]
  local PARTS=${PARTS:-} CHOSEN_PARTS=() checks_before=$((PASSED + FAILED)) suite_began=$SECONDS
  [[ $1 != *:* ]] || PARTS=$(tr , ' ' <<<"${1#*:}")
  echo "suite $1"
  . "./${1%%:*}.sh"
  [[ $1 != *:* || ${#CHOSEN_PARTS[@]} -gt 0 ]] || check "suite ${1%%:*} has no parts" false
  [ $((PASSED + FAILED)) -gt "$checks_before" ] || check "suite $1 has checked nothing" false
  echo "suite $1 took $((SECONDS - suite_began)) s"
}

summary() {
  [ "$FAILED" -eq 0 ] || tail -n 60 "$LOG"
  echo "$PASSED passed, $FAILED failed"
  [ "$FAILED" -eq 0 ]
}
