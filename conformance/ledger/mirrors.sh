# shellcheck shell=bash
# A cluster with mirrors that the previous release has created, for the suite upgrade. Each retention mode has a mirror of its name,
# with the topics MODE.trimmed, MODE.pinned and MODE.gone.

at_source() { "$PREVIOUS" "$@" -b "${BROKER:?}"; }
at_copy() { "$MIRRORS_CLI" "$@" -b "$(trio_brokers)"; }

# prints TEXT CMD... compares words, and soon CMD... shows the output of a last attempt.
prints() {
  local got
  got=$("${@:2}" | xargs) && echo "${*:2}: got '$got', want '$1'" && [ "$got" = "$1" ]
}
soon() { await 120 "$@" || "$@"; }

copied_records() { at_copy consume "$1" --from beginning --to-end --timeout 5s; }
copied_retention() { at_copy configs get "topic:$1" retention.ms --json | jq '.. | .value? // empty'; }
copied_offset() { at_copy groups describe "$1" --json | jq '.. | .committed? // empty'; }
copied_topics() { at_copy topics list --json | jq '.[].name'; }
copy_has() { soon prints "$(seq "$2" "$3" | xargs)" copied_records "$1"; } # TOPIC FIRST LAST
copy_status() { at_copy mirror describe "$1" --json | jq "$2"; }            # MIRROR FILTER
stopped_topics() { copy_status "$1" '.topics[] | select(.state != "mirroring") | .name'; }

mirrors_begin() {
  local mode topic
  MIRRORS_CLI=$PREVIOUS MIRRORS_END=5
  echo offsets.topic.num.partitions=3 | tee -a "$TRIO"/[123].properties
  need jq && GREGOR=$PREVIOUS start_gregor "$TRIO/source" --set offsets.topic.num.partitions=1 && trio_start "$PREVIOUS" 1 2 3 && trio_healthy || return 1
  for topic in {source,local}.{trimmed,pinned,gone}; do
    at_source topics create "$topic" --config retention.ms=100000000 && seq 5 | at_source produce "$topic" || return 1
  done
  at_source groups reset moved local.pinned --to 3 --execute || return 1
  for mode in source local; do
    at_copy mirror create $mode --from "$BROKER" --topics "$mode\..*" --retention $mode --replication-factor 3 &&
      copy_has $mode.trimmed 1 5 && copy_has $mode.pinned 1 5 && copy_has $mode.gone 1 5 &&
      at_copy configs set topic:$mode.pinned retention.ms=900000000 &&
      at_source topics delete-records $mode.{trimmed,pinned} --before 2 -y && at_source topics delete $mode.gone --purge -y || return 1
  done
  soon prints 3 copied_offset moved && at_copy groups reset moved local.pinned --to 5 --execute && mirrors_continue
}

# mirrors_continue: a new record and a new group offset arrive, and the copies have all that the previous release keeps.
mirrors_continue() {
  local mode topic end=$((++MIRRORS_END))
  for topic in {source,local}.{trimmed,pinned}; do echo $end | at_source produce "$topic" || return 1; done
  at_source groups reset following local.pinned --to $end --execute && soon prints $end copied_offset following &&
    soon prints 5 copied_offset moved || return 1
  for topic in trimmed pinned; do copy_has source.$topic 1 $end && copy_has local.$topic 1 $end || return 1; done
  for mode in source local; do
    copy_has $mode.gone 1 5 && soon prints $mode.gone stopped_topics $mode && prints 900000000 copied_retention $mode.pinned || return 1
  done
}

mirrors_in_sync() { at_copy topics describe --internal --json | jq -en '[input | .. | .isr? // empty | length] | min == 3'; }

mirrors_roll() { # BINARY ID...
  local id
  for id in "${@:2}"; do trio_stop "$id" && trio_start "$1" "$id" && trio_serves "$id" && soon mirrors_in_sync || return 1; done
  mirrors_continue
}

# mirrors_keep: a test cannot wait for the default delay, so it checks that the stored delay is unchanged.
mirrors_keep() {
  local mode
  MIRRORS_CLI=$GREGOR
  at_source topics alter {source,local}.{trimmed,pinned} --config retention.ms=200000000 || return 1
  for mode in source local; do
    at_copy mirror alter $mode --throttle 50MB && prints 86400000 copy_status $mode .definition.delayMs &&
      soon prints 200000000 copied_retention $mode.trimmed && soon prints true copy_status $mode .ready || return 1
  done
  mirrors_continue && trio_healthy
}

mirrors_delete() {
  at_copy mirror alter source --delay 1s && at_copy mirror alter local --delay 1s &&
    at_source topics delete-records {source,local}.{pinned,trimmed} --before 4 -y &&
    copy_has source.trimmed 5 "$MIRRORS_END" && copy_has local.trimmed 5 "$MIRRORS_END" &&
    soon prints "$(echo {local,source}.{pinned,trimmed})" copied_topics &&
    copy_has source.pinned 1 "$MIRRORS_END" && copy_has local.pinned 1 "$MIRRORS_END" && trio_healthy
}

mirrors_regain_group() { at_source groups reset moved local.pinned --to 6 --execute && soon prints 6 copied_offset moved; }

upgrade_with_mirrors() {
  local GREGOR_PID=''
  check "a cluster for mirrors is configured" trio_new "upgrade-$PREVIOUS_RELEASE-mirrors" dynamic
  trio_step "the previous release is available" build_previous
  trio_step "its mirrors have overrides, deleted records and topics, and a group that is taken over" mirrors_begin
  trio_step "they continue with one upgraded node" mirrors_roll "$GREGOR" 1
  trio_step "they continue after the upgrade" mirrors_roll "$GREGOR" 2 3
  if [ -n "${LONG:-}" ]; then
    trio_step "they continue after a rollback" mirrors_roll "${PREVIOUS:-}" 2 1 3
    trio_step "they continue after a second upgrade" mirrors_roll "$GREGOR" 3 1 2
  fi
  trio_step "other changes delete nothing, and keep the overrides" mirrors_keep
  trio_step "with --delay they follow the deletions, except where the retention is overridden" mirrors_delete
  trio_step "the group follows again when the source uses it" mirrors_regain_group
  trio_end >>"${LOG:?}" 2>&1
  stop "$GREGOR_PID"
}
