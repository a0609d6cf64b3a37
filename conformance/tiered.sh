# The variables and functions are shared with lib.sh, which shellcheck does not see.
# shellcheck shell=bash disable=SC2034,SC2153,SC2317,SC2329
# Tiered storage; sourced by run. gregor tiers to SeaweedFS and Azurite, and shares a LocalTieredStorage folder with a real Kafka.
# PARTS can name s3, azure, restore, previous, in-place, mixed, metadata and retention.

# shellcheck source=/dev/null
. ./tiered/metadata.sh
. ./tiered/restore.sh
# shellcheck source=/dev/null
. ./tiered/retention.sh
# shellcheck source=/dev/null
. ./tiered/store.sh

TIERED=$WORK/tiered
TIER_KEYS=(log.retention.check.interval.ms=500 log.initial.task.delay.ms=0 log.segment.delete.delay.ms=0
  remote.log.manager.task.interval.ms=500 log.cleaner.enable=false offsets.topic.num.partitions=1
  transaction.state.log.{num.partitions=1,replication.factor=1,min.isr=1}
  rlmm.config.remote.log.metadata.topic.{num.partitions=2,replication.factor=1,min.isr=1})

# tiered_topic TOPIC [SEGMENT_BYTES [FLAGS...]] creates a topic whose segments leave the disk as soon as they are uploaded.
tiered_topic() {
  : >"$TIERED/$1.sent"
  "$GREGOR" topics create "$1" -b "$BROKER" -c remote.storage.enable=true -c local.retention.ms=1 -c retention.ms=-1 \
    -c "segment.bytes=${2:-1048576}" "${@:3}"
}

# send TOPIC COUNT [KCAT_FLAGS...] appends records of 1 KB, which continue the numbers of the earlier ones.
send() {
  local sent=$TIERED/$1.sent from
  from=$(wc -l <"$sent")
  seq -f %01000g "$((from + 1))" "$((from + $2))" | tee -a "$sent" |
    timeout 120 kcat -P -b "$BROKER" -t "$1" -X enable.idempotence=true -X batch.size=200000 "${@:3}"
}

# abort_some TOPIC leaves a transaction open across several segments. The next producer with its ID aborts it.
abort_some() {
  local fifo=$TIERED/fifo before
  before=$(list_offset "$1" uncommitted)
  rm -f "$fifo" && mkfifo "$fifo" || return 1
  kcat -P -b "$BROKER" -t "$1" -X transactional.id=tiered -X batch.size=200000 -m 60 <>"$fifo" &
  PIDS+=($!)
  timeout 60 seq -f aborted%01000g 2500 >"$fifo" && await 60 has_reached "$1" "$((before + 2400))" || return 1
  stop "${PIDS[-1]}" -KILL
  send "$1" 1500 -X transactional.id=tiered -m 60
}

list_offset() { kcat -Q -b "$BROKER" -t "$1:0:-1" -X "isolation.level=read_$2" | awk '{ print $NF }'; }
has_reached() { [ "$(list_offset "$1" uncommitted)" -ge "$2" ]; }

# only_remote DIR TOPIC: no record of the topic is on the disk any more.
only_remote() { [ -d "$1/$2-0" ] && [ -z "$(find "$1/$2-0" -name '*.log' -size +0)" ]; }

# reads_all TOPIC: a read_committed consumer gets exactly the records that were sent.
reads_all() { timeout 120 kcat -C -q -e -b "$BROKER" -t "$1" -o beginning -X check.crcs=true | cmp - "$TIERED/$1.sent"; }

tiers_and_reads() { await 120 only_remote "$1" "$2" && reads_all "$2"; } # DIR TOPIC

# The parts s3 and azure.

restart_on_store() {
  stop "${STORE_GREGOR:-}"
  with_secret "$STORE_SECRET" start_gregor "$TIERED/data" --tier "$(store_url)" "${TIER_KEYS[@]/#/--set=}" \
    --set "rsm.config.storage.$PART_SIZE_KEY=5242880" "$@"
  local status=$?
  STORE_GREGOR=$GREGOR_PID
  return $status
}

# is_rejected SECRET BUCKET PATTERN. Callers repeat it, because a store that responds too slowly counts as down.
is_rejected() {
  rm -rf "$TIERED/rejected"
  ! with_secret "$1" timeout 10 "$GREGOR" serve --data "$TIERED/rejected" --listen 127.0.0.1:0 --tier "$(store_url "$2")" >"$TIERED/rejected.txt" 2>&1 &&
    tee -a "$LOG" <"$TIERED/rejected.txt" && grep -q "$3" "$TIERED/rejected.txt" && [ ! -e "$TIERED/rejected" ]
}

objects_of() { list_bucket logs "prod/$1-" | { grep -o '<Key>[^<]*' || true; }; }

tiers_to_store() {
  restart_on_store && tiered_topic small && send small 5000 && tiers_and_reads "$TIERED/data" small &&
    objects_of small | grep '/0/00000000000000000000-.*\.rsm-manifest'
}

# The first object is a plain segment of more than one part, which gregor dump can read.
uploads_parts() {
  local key
  tiered_topic large 20000000 && "$GREGOR" topics alter large -b "$BROKER" -c local.retention.ms=-2 && send large 12000 &&
    "$GREGOR" topics alter large -b "$BROKER" -c local.retention.ms=1 && tiers_and_reads "$TIERED/data" large || return 1
  key=$(objects_of large | sed -n 's/<Key>\(.*\.log\)$/\1/p')
  has_three_parts "logs/$key" && store_request "logs/$key" -o "$TIERED/00000000000000000000.log" &&
    "$GREGOR" dump "$TIERED/00000000000000000000.log" | tail -n 1
}

compresses() {
  restart_on_store --set rsm.config.compression.enabled=true --set rsm.config.chunk.size=100000 --set rsm.config.storage.aws.checksum.check.enabled=true &&
    abort_some small && await 120 only_remote "$TIERED/data" small && restart_on_store && reads_all small
}

reports_store() { "$GREGOR" cluster health -b "$BROKER" | grep -i 'store\|tier'; }

store_is_down() {
  stop "$STORE_PID" "$CRASH_SIGNAL"
  send small 3000 && await 120 reports_store && restart_on_store && send small 1000 && ! only_remote "$TIERED/data" small
}

store_is_back() { start_store && tiers_and_reads "$TIERED/data" small && reads_all large && await 120 "$GREGOR" cluster health -b "$BROKER"; }

has_no_objects() { list_bucket logs "prod/$1-" >"$TIERED/listing" && ! grep '<Key>' "$TIERED/listing"; }

deletes_objects() { "$GREGOR" topics delete small -b "$BROKER" --yes && await 120 has_no_objects small && reads_all large; }

tiered_store() {
  rm -rf "$TIERED/data"
  next "$STORE starts" new_store
  next "a missing bucket is rejected" await 60 is_rejected "$STORE_SECRET" missing "$NO_BUCKET"
  next "a wrong secret is rejected" await 60 is_rejected "wrong000" logs "$WRONG_SECRET"
  next "gregor uploads segments and reads them back" tiers_to_store
  next "a large segment is uploaded in parts" uploads_parts
  next "compressed segments with an aborted transaction are read after a restart" compresses
  next "without the store, gregor reports it, restarts and keeps its records" store_is_down
  next "with the store back, the uploads catch up" store_is_back
  next "deleting a topic deletes its objects" deletes_objects
  next "the log shows no secret" eval "! grep -cF '$STORE_SECRET' '$LOG'"
  stop "${STORE_GREGOR:-}"
  stop "${STORE_PID:-}" -KILL # a clean shutdown takes 30 seconds
}

# reads_with_sas: a broker that has a shared access signature in place of the key reads and uploads, and logs no signature.
reads_with_sas() {
  stop "${ARCHIVE_PID:-}"
  AZURE_STORAGE_KEY='' AZURE_STORAGE_SAS_TOKEN=$AZURITE_SAS start_gregor "$TIERED/lost-restored" --tier "$(store_url lost)" "${TIER_KEYS[@]/#/--set=}"
  ARCHIVE_PID=$GREGOR_PID
  send archive 1500 && tiers_and_reads "$TIERED/lost-restored" archive && ! grep -cF "${AZURITE_SAS##*sig=}" "$LOG"
}

# Without its variables the test skips itself, which does not count here.
passes_contract() {
  make_bucket contract && AZURITE_URL=$(store_url contract) AZURITE_KEY=$STORE_SECRET AZURITE_SAS=$AZURITE_SAS \
    go -C .. test -count 1 -v -run '^TestAzurite$' ./internal/storage/objectstore/azure | tee -a "$LOG" | grep '^--- PASS'
}

azure_restore() {
  tiered_restore
  next "a broker works with a shared access signature" reads_with_sas
  next "the client passes the tests of a store" passes_contract
}

tiered_azure() {
  use_store Azurite
  tiered_store
  with_store azure_restore
}

# The parts with Kafka.

# local_tier_keys DIR sets LOCAL_TIER to the keys of LocalTieredStorage, which is in one of Kafka's test jars.
local_tier_keys() {
  local plugin=$JARS/tiered
  [ -f "$plugin/kafka-storage-$KAFKA-test-fixtures.jar" ] ||
    mvn -q -B -f java/pom.xml dependency:copy -Dartifact="org.apache.kafka:kafka-storage:$KAFKA:jar:test-fixtures" -DoutputDirectory="$plugin" || return 1
  mkdir -p "$1"
  LOCAL_TIER=("${TIER_KEYS[@]}" remote.log.storage.system.enable=true "remote.log.storage.manager.class.path=$plugin/*" "rsm.config.dir=$1"
    remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
    remote.log.metadata.manager.listener.name=PLAINTEXT)
}

tiers_more() { send "$2" 2500 && abort_some "$2" && tiers_and_reads "$1" "$2"; } # DIR TOPIC

kafka_tiers() {
  local_tier_keys "$TIERED/in-place-tier" && new_real_kafka "$TIERED/in-place" "${LOCAL_TIER[@]}" && real_kafka up || return 1
  BROKER=127.0.0.1:$REAL_PORT
  tiered_topic moved && tiers_more "$REAL_DIR/data" moved
}

tiered_in_place() {
  next "Kafka tiers a topic" kafka_tiers
  next "gregor takes over and reads it" eval 'real_kafka down && gregor_in_place && reads_all moved'
  next "gregor tiers more" tiers_more "$TIERED/in-place/data" moved
  stop "${GREGOR_PID:-}"
  next "Kafka takes over again and reads everything" eval 'real_kafka up && reads_all moved'
  next "Kafka tiers more" tiers_more "$TIERED/in-place/data" moved
  stop "${KAFKA_PID:-}" -KILL
}

# tiered_node ID ROLES LISTENERS writes the configuration of a node of the mixed cluster.
tiered_node() {
  printf '%s\n' "node.id=$1" "process.roles=$2" "listeners=$3" "log.dirs=$TIERED/mixed-$1" controller.listener.names=CONTROLLER \
    "controller.quorum.voters=1@127.0.0.1:${MIXED_PORTS[0]}" broker.session.timeout.ms=30000 "${LOCAL_TIER[@]}" >"$TIERED/mixed-$1.properties"
}

gregor_tiers() {
  read -ra MIXED_PORTS < <(free_port 3)
  BROKER=127.0.0.1:${MIXED_PORTS[1]}
  local_tier_keys "$TIERED/mixed-tier" || return 1
  tiered_node 1 broker,controller "PLAINTEXT://$BROKER,CONTROLLER://127.0.0.1:${MIXED_PORTS[0]}"
  tiered_node 2 broker "PLAINTEXT://127.0.0.1:${MIXED_PORTS[2]}"
  format_storage "$TIERED/mixed-1.properties" && format_storage "$TIERED/mixed-2.properties" || return 1
  "$GREGOR" serve "$TIERED/mixed-1.properties" &
  GREGOR_PID=$!
  PIDS+=($!)
  # With the default factor, the topic would get a second replica when Kafka joins.
  await 60 "$GREGOR" topics list -b "$BROKER" && tiered_topic shared 1048576 -r 1 && tiers_more "$TIERED/mixed-1" shared
}

has_kafka() { kcat -L -b "$BROKER" | grep 'broker 2 at'; }

kafka_joins() {
  start_kafka "$TIERED/mixed-2.properties"
  KAFKA_PID=$!
  await 150 has_kafka
}

# moves_to FROM TO: the new replica starts at the tiered end, so it can serve the older records only from the tier.
moves_to() {
  timeout 200 "$GREGOR" cluster drain "$1" --execute -b "$BROKER" && kcat -L -b "$BROKER" -t shared | grep "leader $2," &&
    only_remote "$TIERED/mixed-$2" shared && reads_all shared
}

tiered_mixed() {
  next "gregor tiers a topic" gregor_tiers
  next "a Kafka broker joins" kafka_joins
  next "the partition moves to Kafka, which reads gregor's segments" moves_to 1 2
  next "Kafka tiers more" tiers_more "$TIERED/mixed-2" shared
  next "the partition moves back to gregor, which reads Kafka's segments" moves_to 2 1
  next "gregor tiers more" tiers_more "$TIERED/mixed-1" shared
  stop "${KAFKA_PID:-}" -KILL
  stop "${GREGOR_PID:-}"
}

tiered_suite() {
  local part release failed POLL=0.5
  next() { [ "$FAILED" -gt "$failed" ] || check "tiered, $part: $1" "${@:2}"; } # each step builds on the earlier ones
  rm -rf "$TIERED" && mkdir -p "$TIERED" || return 1
  choose_parts s3 azure restore previous in-place mixed metadata retention || return
  for part in "${CHOSEN_PARTS[@]}"; do
    failed=$FAILED
    use_store SeaweedFS
    case $part in
      s3) tiered_store ;;
      azure) tiered_azure ;;
      restore) with_store tiered_restore ;;
      previous) with_store tiered_previous ;;
      retention) tiered_retention ;;
      in-place) tiered_in_place ;;
      mixed) tiered_mixed ;;
      metadata) tiered_metadata ;;
    esac
  done
}

tiered_suite
