# The variables and functions are shared with lib.sh and tiered.sh, which shellcheck does not see.
# shellcheck shell=bash disable=SC2034,SC2153,SC2317,SC2329
# The part "metadata" of tiered.sh: Kafka reads __remote_log_metadata after gregor has rebuilt it, and has trimmed it.

METADATA_TOPIC=__remote_log_metadata

gregor_tiers_alone() {
  local_tier_keys "$TIERED/metadata-tier" &&
    new_real_kafka "$TIERED/metadata" "${LOCAL_TIER[@]}" rlmm.config.remote.log.metadata.topic.num.partitions=1 \
      "gregor.internal.topics.unprotected=$METADATA_TOPIC" && gregor_in_place || return 1
  BROKER=127.0.0.1:$REAL_PORT
  tiered_topic kept && tiers_more "$REAL_DIR/data" kept
}

has_lost_segments() { "$GREGOR" tier rebuild --dry-run -b "$BROKER" | grep 'would add [1-9]'; }

rebuilds_metadata() {
  "$GREGOR" topics delete "$METADATA_TOPIC" -b "$BROKER" --yes && await 60 has_lost_segments &&
    "$GREGOR" tier rebuild -b "$BROKER" && reads_all kept
}

is_trimmed() { [ "$(kcat -Q -b "$BROKER" -t "$METADATA_TOPIC:0:-2" | awk '{ print $NF }')" -gt 1000 ]; }

# Copies of one update stand in for the records of many deleted segments.
trims_metadata() {
  local copies=()
  kcat -C -q -b "$BROKER" -t "$METADATA_TOPIC" -p 0 -o 1 -c 1 -f %s >"$TIERED/update" || return 1
  for _ in $(seq 1200); do copies+=("$TIERED/update"); done
  kcat -P -b "$BROKER" -t "$METADATA_TOPIC" -p 0 "${copies[@]}" && await 60 is_trimmed
}

kafka_reads_kept() {
  stop "$GREGOR_PID"
  real_kafka up && await 60 reads_all kept # Kafka 3.9 fails remote reads until its metadata manager has started
}

tiered_metadata() {
  next "gregor tiers a topic" gregor_tiers_alone
  next "gregor rebuilds the deleted metadata" rebuilds_metadata
  next "Kafka reads the rebuilt metadata" kafka_reads_kept
  next "gregor trims the metadata" eval 'real_kafka down && gregor_in_place && trims_metadata'
  next "Kafka reads the trimmed metadata" kafka_reads_kept
  next "Kafka tiers more" tiers_more "$TIERED/metadata/data" kept
  stop "${KAFKA_PID:-}" -KILL
  stop "${GREGOR_PID:-}"
}
