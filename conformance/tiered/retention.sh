# shellcheck shell=bash
# The part "retention" of tiered.sh: the offsets of a tier that has emptied, and of records from the future, on a real Kafka
# and on gregor. docs/compatibility.md explains the differences.

# tier_offsets TOPIC prints the earliest, the earliest local and the latest tiered offset. A missing one is -1.
tier_offsets() {
  local time line offsets=()
  for time in earliest earliest-local latest-tiered; do
    line=$("$TIERED/kafka-get-offsets" --bootstrap-server "$BROKER" --topic "$1" --time "$time") || return 1
    line=${line##*:}
    offsets+=("${line:--1}")
  done
  echo "${offsets[*]}"
}

has_tier_offsets() { [ "$(tier_offsets "$1")" = "$2" ]; } # TOPIC OFFSETS

# settles_at TOPIC OFFSETS: the topic reaches the offsets, and keeps them for several rounds of retention.
settles_at() {
  await 60 has_tier_offsets "$@" && sleep 3
  echo "$1: got $(tier_offsets "$1"), want $2"
  has_tier_offsets "$@"
}

tier_empties() { # OFFSETS
  tiered_topic emptied && send emptied 10 && settles_at emptied "0 10 9" &&
    "$GREGOR" topics alter emptied -b "$BROKER" -c retention.ms=1 && settles_at emptied "$1"
}

# Each record fills a segment. The first one is 50 minutes ahead, and the others are beyond retention.ms at once.
tiers_future() { # OFFSETS
  local ahead
  tiered_topic future && "$GREGOR" topics alter future -b "$BROKER" -c retention.ms=60000 || return 1
  for ahead in 3000 -3000 -3000; do
    printf '{"timestamp": %d000, "value": "%0600000d"}\n' "$(($(date +%s) + ahead))" 0 | "$GREGOR" produce future -b "$BROKER" -i json || return 1
  done
  settles_at future "$1"
}

new_tiered_node() { # NAME
  ln -sf "$GREGOR" "$TIERED/kafka-get-offsets" && local_tier_keys "$TIERED/$1-tier" && new_real_kafka "$TIERED/$1" "${LOCAL_TIER[@]}" &&
    BROKER=127.0.0.1:$REAL_PORT
}

tiered_retention() {
  next "Kafka starts" eval 'new_tiered_node retention-kafka && real_kafka up'
  next "Kafka keeps the latest tiered offset of an emptied tier" tier_empties "10 10 9"
  next "Kafka uploads a segment from the future, and keeps it on the disk too" tiers_future "0 0 1"
  next "Kafka has no latest tiered offset after a restart" eval 'real_kafka down && real_kafka up && settles_at emptied "10 10 -1"'
  stop "${KAFKA_PID:-}" -KILL
  next "gregor starts" eval 'new_tiered_node retention-gregor && gregor_in_place'
  next "gregor has no latest tiered offset in an emptied tier" tier_empties "10 10 -1"
  next "gregor keeps a segment from the future, and the later ones, in the tier only" tiers_future "0 3 2"
  stop "${GREGOR_PID:-}"
}
