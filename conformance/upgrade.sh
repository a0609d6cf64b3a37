# shellcheck shell=bash
# A rolling upgrade from the previous release under load, a rollback, and the upgrade again; sourced by run.

# shellcheck source=/dev/null
. ./ledger/cluster.sh
# shellcheck source=/dev/null
. ./ledger/previous.sh

previous_begins() { trio_start "$PREVIOUS" 1 2 3 && trio_healthy && trio_topics && trio_begin_load && trio_verify; }

# roll BINARY ID...: the other two nodes commit metadata while a node is down, whichever releases they run.
roll() {
  local id
  for id in "${@:2}"; do trio_stop "$id" && trio_change_metadata && trio_start "$1" "$id" && trio_verify || return 1; done
}

# crash_each BINARY...: node N is killed and restarted with the Nth binary. One of them is the active controller.
crash_each() {
  local id
  for id in 1 2 3; do stop "${TRIO_PID[$id]}" -KILL && trio_change_metadata && trio_start "${!id}" "$id" && trio_verify || return 1; done
}

upgrade_ends() { trio_end && "$GREGOR" check "$TRIO"/state/[123]; }

upgrade_with() { # static|dynamic
  check "a cluster with $1 voters is configured" trio_new "upgrade-$1" "$1"
  trio_step "the previous release is available" build_previous
  trio_step "it runs under load" previous_begins
  trio_step "one node is upgraded" roll "$GREGOR" 1
  trio_step "the mixed cluster survives a crash of each node" crash_each "$GREGOR" "${PREVIOUS:-}" "${PREVIOUS:-}"
  trio_step "the others are upgraded" roll "$GREGOR" 2 3
  trio_step "all are rolled back" roll "${PREVIOUS:-}" 2 1 3
  trio_step "all are upgraded again" roll "$GREGOR" 3 1 2
  trio_step "gregor check finds no corruption" upgrade_ends
  trio_end >>"$LOG" 2>&1
}

for quorum_kind in ${QUORUMS:-static dynamic}; do upgrade_with "$quorum_kind"; done
