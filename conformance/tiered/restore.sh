# shellcheck shell=bash
# The parts "restore" and "previous" of tiered.sh; "azure" repeats the first one. Each cluster is one node with the topic "archive".

# shellcheck source=/dev/null
. ./ledger/previous.sh

# serve_archive BINARY DIR BUCKET replaces the running node.
serve_archive() {
  local status=0
  stop "${ARCHIVE_PID:-}"
  GREGOR=$1 with_secret "$STORE_SECRET" start_gregor "$TIERED/$2" --tier "$(store_url "$3")" "${TIER_KEYS[@]/#/--set=}" \
    --set gregor.tier.backup.interval.ms=1000 || status=$?
  ARCHIVE_PID=$GREGOR_PID
  return $status
}

# fills_archive BINARY BUCKET tiers records and an aborted transaction from a directory with the name of the bucket. The group
# "billing" reads 100 records.
fills_archive() {
  make_bucket "$2" && serve_archive "$1" "$2" "$2" && tiered_topic archive && tiers_more "$TIERED/$2" archive &&
    "$GREGOR" consume archive -b "$BROKER" --group billing --from beginning --count 100 >/dev/null && stop "$ARCHIVE_PID"
}

tier_command() { with_secret "$STORE_SECRET" timeout 200 "$GREGOR" tier "$1" --tier "$(store_url "$2")" "${@:3}"; } # COMMAND BUCKET [FLAGS...]

is_healthy() { await 120 "$GREGOR" cluster health -b "$BROKER" || "$GREGOR" cluster health -b "$BROKER"; }

# continues_archive BINARY DIR BUCKET: the node serves every record, tiers new ones, and is healthy.
continues_archive() { serve_archive "$@" && reads_all archive && send archive 1500 && tiers_and_reads "$TIERED/$2" archive && is_healthy; }

billing_resumes() { "$GREGOR" consume archive -b "$BROKER" --group billing --count 1 | cmp - <(sed -n 101p "$TIERED/archive.sent"); }

etags_of() { list_bucket "$1" | grep -o '<\(Key\|ETag\)>[^<]*'; } # BUCKET

# A slow store can still complete a request that a broker has abandoned during its shutdown.
is_idle() { etags_of "$1" >"$TIERED/etags" && sleep 4 && etags_of "$1" | cmp - "$TIERED/etags"; } # BUCKET

restores_copy() { # BUCKET
  await 30 is_idle "$1" && make_bucket "$1-copy" &&
    tier_command restore "$1" --to "$(store_url "$1-copy")" --data "$TIERED/$1-copy" && serve_archive "$GREGOR" "$1-copy" "$1-copy" &&
    reads_all archive && billing_resumes && is_healthy && stop "$ARCHIVE_PID" && etags_of "$1" | cmp - "$TIERED/etags"
}

takes_over() { # BUCKET
  tier_command restore "$1" --take-over --data "$TIERED/$1-restored" && continues_archive "$GREGOR" "$1-restored" "$1" &&
    billing_resumes && stop "$ARCHIVE_PID" && tier_command check "$1"
}

with_store() { # FUNCTION
  next "$STORE starts" new_store
  "$1"
  stop "${ARCHIVE_PID:-}"
  stop "${STORE_PID:-}" -KILL
}

tiered_restore() {
  rm -rf "$TIERED"/lost*
  next "gregor tiers a topic" fills_archive "$GREGOR" lost
  next "the bucket passes the check" tier_command check lost
  next "a restore into another bucket has every record and the group, and leaves the source unchanged" restores_copy lost
  next "a take-over has every record and the group, and tiers more" takes_over lost
}

tiered_previous() {
  rm -rf "$TIERED"/{upgraded,abandoned}*
  next "release ${PREVIOUS_RELEASE:?} is available" build_previous
  next "it tiers a topic" fills_archive "${PREVIOUS:-}" upgraded
  next "its bucket passes the check" tier_command check upgraded
  next "its bucket is restored into another one" restores_copy upgraded
  next "gregor opens its directory and bucket, and tiers more" continues_archive "$GREGOR" upgraded upgraded
  next "the previous release continues after a rollback" continues_archive "${PREVIOUS:-}" upgraded upgraded
  next "gregor continues after a second upgrade" continues_archive "$GREGOR" upgraded upgraded
  next "the previous release tiers to another bucket" fills_archive "${PREVIOUS:-}" abandoned
  next "gregor takes that bucket over without the directory" takes_over abandoned
}
