# shellcheck shell=bash
# The procedures of docs/mirroring.md, with a real Kafka as the primary and the applications of java/backup; sourced by run.

# shellcheck source=/dev/null
. ./backup/applications.sh

SITES=$WORK/standby
PURGED=counter-counts-repartition
SITE_KEYS=(group.{,streams.}initial.rebalance.delay.ms=0 group.{share,streams}.{assignment.interval.ms=0,{min.,}heartbeat.interval.ms=500}
  offsets.topic.num.partitions=2 {transaction.state.log,share.coordinator.state.topic}.{num.partitions=2,replication.factor=1,min.isr=1}
  log.cleaner.backoff.ms=1000 log.cleaner.dedupe.buffer.size=4000000 auto.create.topics.enable=false
  log.retention.hours=168) # docs/migration.md asks for it before gregor starts on Kafka's directory

on_primary() { "$GREGOR" "$@" -b "$PRIMARY"; }
on_standby() { "$GREGOR" "$@" -b "$STANDBY"; }

# status_is SITE MIRROR FILTER: the jq filter is true for the mirror's status.
status_is() { "on_$1" mirror describe "$2" --json | jq -en "input | $3"; }
await_status() { await 120 status_is "$@" || { "on_$1" mirror describe "$2" --partitions; false; }; }

# is_current SITE MIRROR waits until the copy has the records, and then the group offsets, that the source has now.
is_current() {
  await_status "$@" "all(.topics[].partitions[]; .verified and .lag.seconds != null and .lag.seconds < now - $(date +%s.%N) - 1)" &&
    await_status "$@" ".groups.synced > $(date +%s%3N) and .groups.copied == 3 and .groups.takenOver == null and .ready" &&
    "on_$1" mirror describe "$2" && "on_$1" cluster health
}

offset_of() { kcat -Q -b "$1" -t "$PURGED:0:$2" | awk '{print $NF}'; } # BROKER -1|-2, for the end or the start
has_purged() { [ "$(offset_of "$1" -2)" -gt "$2" ]; } # BROKER OFFSET

start_standby() {
  "$GREGOR" serve --data "$REAL_DIR/standby" --listen "$STANDBY" "${SITE_KEYS[@]/#/--set=}" >>"${LOG:?}" 2>&1 &
  STANDBY_PID=$!
  PIDS+=($!)
  await 60 on_standby topics list
}

start_primary() { # NAME
  new_real_kafka "$SITES/$1" "${SITE_KEYS[@]}" && real_kafka up || return 1
  PRIMARY=127.0.0.1:$REAL_PORT STANDBY=127.0.0.1:$(free_port)
  on_primary topics create orders counted invoices shipped -p 3 &&
    on_primary configs set group:shipping share.isolation.level=read_committed share.auto.offset.reset=earliest &&
    applications start "$PRIMARY" && applications audit && await 120 has_purged "$PRIMARY" 0
}

set_up_standby() { start_standby && on_standby mirror create dr --from "$PRIMARY" --topics '.*' "$@" && is_current standby dr; }

# interrupt SIGNAL stops the standby until the primary has purged records that were not copied.
interrupt() {
  stop "$STANDBY_PID" "$1"
  await 120 has_purged "$PRIMARY" "$(offset_of "$PRIMARY" -1)" && start_standby && applications checkpoint && is_current standby dr
}

# inventory omits the brokers' internal topics, which they create on first use.
inventory() { on_standby topics list --json | jq -c '.[].name' && on_standby configs list | grep -v '^topic:__' && on_standby set-aside list; }

run_drill() {
  inventory >"$REAL_DIR/inventory" && on_standby mirror drill dr --execute && on_standby topics create scratch && applications drill "$STANDBY"
}

end_drill() {
  on_standby mirror drill dr --end --execute && applications checkpoint && is_current standby dr &&
    on_standby mirror verify dr && inventory | diff "$REAL_DIR/inventory" -
}

# lose_primary cuts the standby off under load, so the primary has records that were never copied.
lose_primary() {
  stop "$STANDBY_PID" -KILL
  applications audit && applications stop && stop "$KAFKA_PID" -KILL && start_standby
}

fail_over() {
  on_standby mirror failover dr && on_standby mirror failover dr --execute && applications fail-over &&
    applications start "$STANDBY" && applications audit && on_standby mirror delete dr && on_standby cluster health
}

copy_back() {
  gregor_in_place && on_primary mirror create back --from "$STANDBY" --topics '.*' --failback &&
    await_status primary back '.state == "failed" and all(.topics[].partitions[]; .verified or .state == "failed")' &&
    on_primary mirror recover back --execute && on_primary set-aside list | grep orders &&
    on_primary set-aside remove --all && is_current primary back
}

promote_back() {
  applications stop && await_status primary back '.lag.records == 0' && on_primary mirror promote back --execute && on_primary mirror delete back
}

resume_standby() {
  on_standby mirror create dr --from "$PRIMARY" --topics '.*' --failback && await_status standby dr '.state == "mirroring" and .lag.records == 0' &&
    applications start "$PRIMARY" && applications audit && is_current standby dr &&
    applications stop && on_standby mirror verify dr && on_primary cluster health
}

# standby_with NAME DELAY [STREAMS_SETTING...] stops at the first failure, because each step builds on the previous one.
standby_with() {
  local variant=$1 failed=${FAILED:?} KAFKA_PID='' GREGOR_PID='' STANDBY_PID='' pid
  local -x POLL=0.3
  stage() { [ "$FAILED" -gt "$failed" ] || check "$variant: $1" "${@:2}"; }
  run_applications "$SITES" Standby repartition.purge.interval.ms=1000 "${@:3}"
  pid=$!
  stage "a Streams application, a share group and a consumer group run on kafka $KAFKA" start_primary "$variant"
  stage "the standby becomes ready" set_up_standby --delay "$2"
  [ -z "${LONG:-}" ] || stage "it is ready again after a shutdown during a purge" interrupt -TERM
  stage "it is ready again after a crash during a purge" interrupt -KILL
  stage "second instances of the applications continue in a drill" run_drill
  stage "the end of the drill leaves nothing" end_drill
  stage "the primary is lost" lose_primary
  stage "the applications continue after a failover" fail_over
  stage "gregor starts on Kafka's directory, and copies the standby" copy_back
  stage "the primary takes the topics back" promote_back
  stage "the failback has lost and repeated nothing, and the standby is ready again" resume_standby
  for pid in "$pid" "$KAFKA_PID" "$GREGOR_PID" "$STANDBY_PID"; do stop "$pid" -KILL; done
}

check "jq is installed" need jq
check "the applications are built" build_applications "$SITES"
# A Streams instance stays in its group until its session expires.
standby_with short-session 24h session.timeout.ms=6000 heartbeat.interval.ms=500
if [ -n "${LONG:-}" ]; then
  standby_with short-delay 5s
  standby_with streams-protocol 24h group.protocol=streams
fi
