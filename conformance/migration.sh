# shellcheck shell=bash
# Three combined nodes move from Apache Kafka to gregor and back, on unchanged directories and under load; sourced by run.
# Kafka writes the directories once, and each startup order gets a copy.

# shellcheck source=/dev/null
. ./ledger/cluster.sh

kafka_begins() { # static|dynamic
  local id voters=() flags=()
  java_tools || return 1
  for id in 1 2 3; do voters+=("$id@$(trio_at $((id + 3))):JEXY6aqzQY-32P5TStza${id}g"); done
  [ "$1" = static ] || flags=(--initial-controllers "${voters[0]},${voters[1]},${voters[2]}")
  # Node 1 keeps its whole metadata log. The others delete the start of theirs a minute after their startup.
  for id in 2 3; do printf '%s\n' "metadata.log.segment.ms=$((id * id))000" metadata.max.retention.ms=1000 >>"$TRIO/$id.properties"; done
  for id in 1 2 3; do format_storage "$TRIO/$id.properties" "${flags[@]}" || return 1; done
  trio_start kafka 1 2 3
  trio_healthy && trio_topics && trio_begin_load && trio_change_metadata && trio_verify || return 1
  for id in 2 3; do await 200 test ! -e "$TRIO/state/$id/__cluster_metadata-0/00000000000000000000.log" || return 1; done
}

digest_of() { find "$TRIO/state/$1" -type f ! -name .lock -exec cksum {} + | sort; }

gregor_waits() {
  local before
  trio_stop 1 && before=$(digest_of 1) || return 1
  LOG=$TRIO/waiting.log trio_start "$GREGOR" 1
  await 60 grep 'other voters run Apache Kafka' "$TRIO/waiting.log" && trio_change_metadata && trio_stop 1 && diff <(digest_of 1) - <<<"$before"
}

kafka_ends() { trio_stop 2 && trio_end && cp -a "$TRIO/state" "$TRIO/from-kafka" && ls "$TRIO"/state/?/__cluster_metadata-0/*.{log,checkpoint}; }

controller_listens() { (: <"/dev/tcp/127.0.0.1/${TRIO_PORTS[$1 + 3]}"); } # ID

# remove_unacknowledged removes the directories that are set aside, as the manual says, and fails if one of them has an
# acknowledged record. A former leader keeps the records that it had not replicated if the producer has not sent them again.
remove_unacknowledged() {
  local dir value
  for dir in "$TRIO"/state/?/*-stray; do
    [ -d "$dir" ] || continue
    "$GREGOR" dump --json "$dir" | sed -n 's/.*"value":"\([^"]*\)".*/\1/p' >"$TRIO/set-aside"
    [ -s "$TRIO/set-aside" ] || return 1
    while read -r value; do
      ! grep " $(base64 -d <<<"$value")\$" "$TRIO/state/acknowledged" || return 1
    done <"$TRIO/set-aside"
    "$GREGOR" set-aside remove "${dir##*/}" -b "$(trio_brokers)" || return 1
  done
}

# gregor_starts ORDER: the last node starts after the others have formed a quorum and taken snapshots.
gregor_starts() {
  trio_start "$GREGOR" "${1:0:1}" && await 60 controller_listens "${1:0:1}" &&
    trio_start "$GREGOR" "${1:1:1}" && trio_serves "${1:1:1}" && trio_change_metadata &&
    trio_start "$GREGOR" "${1:2:1}" && trio_serves "${1:2:1}" &&
    { await 60 "$GREGOR" cluster health -b "$(trio_brokers)" || remove_unacknowledged; } && trio_verify
}

migrate() { trio_end && rm -r "$TRIO/state" && cp -a "$TRIO/from-kafka" "$TRIO/state" && trio_begin_load && gregor_starts "$1"; }
go_back() { trio_stop 1 2 3 && trio_start kafka 1 2 3 && trio_healthy && trio_change_metadata && trio_verify; }
migrate_again() { trio_stop 1 2 3 && gregor_starts "$1"; }

migration_from() { # VERSION static|dynamic
  # shellcheck disable=SC2034 # java_tools sets JARS, which later suites need unchanged
  local KAFKA=$1 JARS order
  check "Kafka $KAFKA with $2 voters is configured" trio_new "migration-$1-$2" "$2"
  trio_step "Kafka runs under load, and its metadata logs begin at different offsets" kafka_begins "$2"
  trio_step "a gregor voter among Kafka's says so and changes nothing" gregor_waits
  trio_step "Kafka's nodes stop in turn" kafka_ends
  for order in ${ORDERS:-123 132 213 231 312 321}; do
    trio_step "gregor starts in the order $order and has every record" migrate "$order"
    [[ ${BACK:-$order} = *$order* ]] || continue
    trio_step "Kafka takes the directories back and has every record" go_back
    trio_step "gregor takes them again and has every record" migrate_again "$order"
  done
  trio_end >>"$LOG" 2>&1
}

for migration in ${MIGRATIONS:-3.9.1:static 4.4.0:dynamic}; do migration_from "${migration%:*}" "${migration#*:}"; done
