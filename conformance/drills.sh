# shellcheck shell=bash
# Ordinary events in a cluster under verified load, with default timers. It must heal by itself and lose nothing; sourced by run.
# PARTS can name gregor and kafka, and DRILLS some of the events. Kafka runs only if it is named, or with LONG=1.

# shellcheck source=/dev/null
. ./ledger/cluster.sh

choose_parts gregor kafka || return

# The events. Each one gets the first argument of trio_start.

drill_crash_one() { trio_kill 1 && trio_change_metadata && trio_start "$1" 1; }
drill_crash_all() { trio_kill 1 2 3 && trio_start "$1" 1 2 3; }

# The pause is longer than a broker's session.
drill_pause_one() { kill -STOP "${TRIO_PID[2]}" && sleep 10 && kill -CONT "${TRIO_PID[2]}"; }

drill_replace_disk() { trio_kill 3 && rm -r "$TRIO/state/3" && drill_format "$1" 3 && trio_start "$1" 3; }
drill_remove_partition() { trio_kill 2 && rm -r "$TRIO/state/2/isr2-0" && trio_start "$1" 2; }

drill_restore_snapshot() {
  trio_kill 1 && cp -a "$TRIO/state/1" "$TRIO/snapshot" && trio_start "$1" 1 && trio_change_metadata && trio_verify &&
    trio_kill 1 && rm -r "$TRIO/state/1" && mv "$TRIO/snapshot" "$TRIO/state/1" && trio_start "$1" 1
}

drill_move_broker() {
  local before
  before=$(trio_at 3)
  read -r 'TRIO_PORTS[3]' < <(free_port)
  trio_stop 3 && sed -i "s|//$before,|//$(trio_at 3),|" "$TRIO/3.properties" && trio_start "$1" 3
}

drill_format() { # kafka|BINARY ID...
  local id
  for id in "${@:2}"; do [ "$1" != kafka ] || format_storage "$TRIO/$id.properties" || return 1; done
}

drills_begin() { drill_format "$1" 1 2 3 && trio_start "$1" 1 2 3 && trio_healthy && trio_topics && trio_begin_load && trio_verify; }
heals_after() { "drill_$1" "$2" && trio_verify; }

drills_with() { # NAME kafka|BINARY static|dynamic
  local event
  check "a cluster of $1 is configured" trio_new "drills-$1" "$3"
  trio_step "it runs under load" drills_begin "$2"
  for event in ${DRILLS:-crash_one crash_all pause_one replace_disk remove_partition restore_snapshot move_broker}; do
    trio_step "it heals after $event" heals_after "$event" "$2"
  done
  trio_end >>"${LOG:?}" 2>&1
}

if has_part gregor; then drills_with gregor "$GREGOR" dynamic; fi
# In a dynamic quorum, Kafka needs an operator after a disk replacement.
if has_part kafka && [ -n "${LONG:-}${PARTS:-}" ]; then drills_with kafka kafka static; fi
