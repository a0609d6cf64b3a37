# shellcheck shell=bash
# A rolling upgrade from earlier releases under load, a rollback, and the upgrade again; sourced by run.

# shellcheck source=/dev/null
. ./ledger/cluster.sh
# shellcheck source=/dev/null
. ./ledger/previous.sh
# shellcheck source=/dev/null
. ./ledger/losses.sh
# shellcheck source=/dev/null
. ./ledger/mirrors.sh

choose_parts 0.3 0.4 0.5 0.6 losses mirrors || return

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

# own_requests: the commands of both releases use gregor's extensions of the protocol, and the state that these store.
own_requests() {
  local binary
  local -x GREGOR_BROKER
  GREGOR_BROKER=$(trio_brokers)
  for binary in "$GREGOR" "$PREVIOUS"; do
    "$binary" explain isr1 && "$binary" set-aside list && "$binary" mirror list && "$binary" cluster describe &&
      "$binary" topics create gone -p 3 -r 3 && echo kept | "$binary" produce gone && "$binary" topics delete gone -y &&
      await 60 "$binary" topics undelete gone && trio_healthy && [ "$("$binary" consume gone --to-end)" = kept ] &&
      "$binary" topics delete gone --purge -y || return 1
  done
}

upgrade_ends() { trio_end && "$GREGOR" check "$TRIO"/state/[123]; }

upgrade_with() { # static|dynamic
  check "a cluster with $1 voters is configured" trio_new "upgrade-$PREVIOUS_RELEASE-$1" "$1"
  trio_step "the previous release is available" build_previous
  trio_step "it runs under load" previous_begins
  trio_step "one node is upgraded" roll "$GREGOR" 1
  trio_step "the mixed cluster survives a crash of each node" crash_each "$GREGOR" "${PREVIOUS:-}" "${PREVIOUS:-}"
  [ "$PREVIOUS_RELEASE" = 0.3 ] || trio_step "it serves the commands of both releases" own_requests
  trio_step "the others are upgraded" roll "$GREGOR" 2 3
  trio_step "all are rolled back" roll "${PREVIOUS:-}" 2 1 3
  trio_step "all are upgraded again" roll "$GREGOR" 3 1 2
  trio_step "gregor check finds no corruption" upgrade_ends
  trio_end >>"$LOG" 2>&1
}

for release in 0.3 0.4 0.5 0.6; do
  has_part "$release" || continue
  for quorum_kind in ${QUORUMS:-static dynamic}; do from_release "$release" upgrade_with "$quorum_kind"; done
done
for release in 0.4 0.5; do
  if has_part losses; then from_release "$release" upgrade_with_losses; fi
  if has_part mirrors; then from_release "$release" upgrade_with_mirrors; fi
done
