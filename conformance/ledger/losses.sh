# shellcheck shell=bash
# A cluster that the previous release leaves with corrupt records and a frozen tier, for the suite upgrade.

losses_cli() { "$GREGOR" "$@" -b "$(trio_brokers)"; }
losses_objects() { find "$TRIO/tier" -name '*.log' | sort; }
losses_uploaded() { echo record | losses_cli produce tiered && [ "$(losses_objects | wc -l)" -gt "$1" ]; }

# losses_reported: all replicas are in sync, and health names both losses. A broker finds the corruption when a consumer reads it.
losses_reported() {
  local health
  ! losses_cli consume flipped --from beginning --to-end --timeout 5s || return 1
  health=$(losses_cli cluster health)
  echo "$health"
  [[ $health == *'1-1 of flipped-0'* && $health == *'[tier-frozen]'* && $health != *'[node-'* && $health != *'[under-replicated]'* ]]
}

# losses_open: the losses are reported, and the frozen tier is unchanged.
losses_open() { { await 120 losses_reported || losses_reported; } && diff "$TRIO/objects" <(losses_objects); }

# losses_begin rolls all disks back behind the tier, and changes a record on all replicas.
losses_begin() {
  local id value
  for id in 1 2 3; do printf '%s\n' "gregor.tier=file://$TRIO/tier" remote.log.manager.task.interval.ms=500 >>"$TRIO/$id.properties"; done
  trio_start "$PREVIOUS" 1 2 3 && trio_healthy && losses_cli topics create flipped -r 3 &&
    losses_cli topics create tiered -r 3 --config remote.storage.enable=true --config segment.ms=500 || return 1
  for value in first second third; do echo $value | losses_cli produce flipped || return 1; done
  await 120 losses_uploaded 0 && trio_healthy && trio_stop 1 2 3 && cp -a "$TRIO/state" "$TRIO/snapshot" &&
    trio_start "$PREVIOUS" 1 2 3 && trio_healthy && await 120 losses_uploaded $(($(losses_objects | wc -l) + 2)) &&
    trio_stop 1 2 3 && rm -r "$TRIO/state" && mv "$TRIO/snapshot" "$TRIO/state" &&
    LC_ALL=C sed -i s/second/SECOND/ "$TRIO"/state/[123]/flipped-0/*.log && losses_objects >"$TRIO/objects" &&
    trio_start "$PREVIOUS" 1 2 3 && losses_open
}

losses_accepted() {
  trio_healthy && [ "$(losses_cli consume flipped --from beginning --to-end | xargs)" = "first third" ] &&
    await 120 losses_uploaded "$(losses_objects | wc -l)"
}

losses_accept_once() { losses_cli holds accept --all --execute && losses_cli cluster health; }

# A claim has to wait while the tier's last owner may be running.
losses_accept() { await 120 losses_accept_once && losses_accepted; }

losses_roll() { # BINARY CHECK
  local id
  for id in 1 2 3; do trio_stop $id && trio_start "$1" $id && trio_serves $id && "$2" || return 1; done
}

upgrade_with_losses() {
  check "a cluster with a tier is configured" trio_new "upgrade-${PREVIOUS_RELEASE:?}-losses" dynamic
  trio_step "the previous release is available" build_previous
  trio_step "it has corrupt records and a frozen tier" losses_begin
  trio_step "both outlast an upgrade" losses_roll "$GREGOR" losses_open
  trio_step "both outlast a rollback" losses_roll "${PREVIOUS:-}" losses_open
  trio_step "both outlast a second upgrade" losses_roll "$GREGOR" losses_open
  trio_step "gregor holds accept ends them" losses_accept
  trio_step "they stay accepted after a rollback" losses_roll "${PREVIOUS:-}" losses_accepted
  trio_end >>"$LOG" 2>&1
}
