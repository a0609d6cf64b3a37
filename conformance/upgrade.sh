# shellcheck shell=bash
# A rolling upgrade from the previous release under load, a rollback, and the upgrade again; sourced by run.

# shellcheck source=/dev/null
. ./ledger/cluster.sh
# shellcheck source=/dev/null
. ./ledger/previous.sh
# shellcheck source=/dev/null
. ./ledger/losses.sh
# shellcheck source=/dev/null
. ./ledger/mirrors.sh

choose_parts rolling losses mirrors || return

previous_begins() { trio_start "$PREVIOUS" 1 2 3 && trio_healthy && trio_topics && trio_begin_load && trio_verify; }

# roll BINARY ID...: the other two nodes commit metadata while a node is down, whichever releases they run.
roll() {
  local id
  for id in "${@:2}"; do trio_stop "$id" && trio_change_metadata && trio_start "$1" "$id" && trio_verify || return 1; done
}

# crash_each BINARY...: node N is killed and restarted with the Nth binary. One of them is the active controller.
crash_each() {
  local id
  for id in 1 2 3; do trio_kill "$id" && trio_change_metadata && trio_start "${!id}" "$id" && trio_verify || return 1; done
}

# own_requests: these commands use gregor's extensions of the protocol, and the state that these store.
own_requests() {
  local -x GREGOR_BROKER
  GREGOR_BROKER=$(trio_brokers)
  "$GREGOR" explain isr1 && "$GREGOR" set-aside list && "$GREGOR" mirror list && "$GREGOR" cluster describe &&
    "$GREGOR" topics create gone -p 3 -r 3 && echo kept | "$GREGOR" produce gone && "$GREGOR" topics delete gone -y &&
    await 60 "$GREGOR" topics undelete gone && trio_healthy && [ "$("$GREGOR" consume gone --to-end)" = kept ] &&
    "$GREGOR" topics delete gone --purge -y
}

upgrade_ends() { trio_end && "$GREGOR" check "$TRIO"/state/[123]; }

upgrade_with() { # static|dynamic
  check "a cluster with $1 voters is configured" trio_new "upgrade-$PREVIOUS_RELEASE-$1" "$1"
  trio_step "the previous release is available" build_previous
  trio_step "it runs under load" previous_begins
  trio_step "one node is upgraded" roll "$GREGOR" 1
  trio_step "the mixed cluster survives a crash of each node" crash_each "$GREGOR" "${PREVIOUS:-}" "${PREVIOUS:-}"
  trio_step "it serves the new commands" own_requests
  trio_step "the others are upgraded" roll "$GREGOR" 2 3
  trio_step "all are rolled back" roll "${PREVIOUS:-}" 2 1 3
  trio_step "all are upgraded again" roll "$GREGOR" 3 1 2
  trio_step "gregor check finds no corruption" upgrade_ends
  trio_end >>"$LOG" 2>&1
}

if has_part rolling; then
  for quorum_kind in ${QUORUMS:-static dynamic}; do upgrade_with "$quorum_kind"; done
fi
if has_part losses; then upgrade_with_losses; fi
if has_part mirrors; then upgrade_with_mirrors; fi
