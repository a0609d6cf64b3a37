# shellcheck shell=bash
# The web console in Chromium, and its values beside those of a real Kafka; sourced by run.

CONSOLE_KEYS=(authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true
  super.users=User:ANONYMOUS offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 share.coordinator.state.topic.num.partitions=2)

# start_console ADDRESS [FLAGS...] sets LINK and CONSOLE_PID.
start_console() {
  : >"$WORK/console-link" # the background process may not have emptied it when the wait begins
  "$GREGOR" console --listen 127.0.0.1:0 -b "$@" >"$WORK/console-link" 2>>"$LOG" &
  CONSOLE_PID=$!
  PIDS+=($!)
  await 20 grep token= "$WORK/console-link" && LINK=$(head -n 1 "$WORK/console-link")
}

browser_tools() {
  need chromium && go -C ../tools/browsertest build -o "$WORK/browsertest" . && npm install --silent --prefix "$WORK/axe" axe-core@4.14.2
}

# start_shop starts three nodes with data and traffic, and sets LINK to the console of the first.
start_shop() {
  local port key settings=()
  port=$(free_port 15) && port=${port%% *}
  for key in "${CONSOLE_KEYS[@]}"; do settings+=(--set "$key"); done
  rm -rf "$WORK/console-data"
  "$GREGOR" serve --cluster 3 --data "$WORK/console-data" --listen "127.0.0.1:$port" --http "127.0.0.1:$((port + 8))" "${settings[@]}" \
    --registry "127.0.0.1:$((port + 12))" --set gregor.console.changes.enable=true --set group.initial.rebalance.delay.ms=0 >>"$LOG" 2>&1 &
  SHOP_PID=$!
  PIDS+=($!)
  await 60 "$GREGOR" cluster health -b "127.0.0.1:$port" && "$WORK/console" seed "127.0.0.1:$port" &&
    "$WORK/console" schemas "127.0.0.1:$port" || return 1
  "$WORK/console" traffic "127.0.0.1:$port" >>"$LOG" 2>&1 &
  TRAFFIC_PID=$!
  PIDS+=($!)
  SHOP_PORT=$port
  link_to_shop
}

link_to_shop() { LINK=$("$GREGOR" console --link --data "$WORK/console-data/1"); }

# browse [FLAGS...] uses up LINK.
browse() {
  LIMIT=1200 counted "$WORK/browsertest" -link "$LINK" -pages console/pages.json -axe "$WORK/axe/node_modules/axe-core/axe.min.js" \
    -screenshots "${SCREENSHOTS:-}" "$@"
}

console_browser() {
  check "Chromium and axe-core are available" browser_tools
  check "a cluster with data and traffic starts" start_shop
  browse
  check "the broker prints a further link" link_to_shop
  browse -freeze "$SHOP_PID" -only 'cluster|tail' # the console is frozen too
  check "gregor console starts" start_console "127.0.0.1:$SHOP_PORT"
  browse -freeze "$SHOP_PID" -only topics
  stop "$CONSOLE_PID"
  stop "$TRAFFIC_PID"
  stop "$SHOP_PID"
}

# capture_views FILE saves the values of the usual views, for the broker on REAL_PORT.
capture_views() {
  start_console "127.0.0.1:$REAL_PORT" && "$WORK/console" capture "$LINK" >"$1"
  local status=$?
  stop "$CONSOLE_PID"
  return $status
}

kafka_with_shop() {
  local defaults_that_differ=(log.retention.hours=168 log.flush.interval.messages=1)
  new_real_kafka "$WORK/console-kafka" "${CONSOLE_KEYS[@]}" "${defaults_that_differ[@]}" \
    transaction.state.log.{replication.factor,min.isr}=1 && real_kafka up &&
    "$WORK/console" seed "127.0.0.1:$REAL_PORT" && capture_views "$WORK/views-of-kafka"
}

# The views also show each key's default, and gregor's default is to sync every record.
same_views() {
  sed -E 's/(flush\.(interval\.)?messages\]\.default = )"9223372036854775807"/\1"1"/' "$WORK/views-of-kafka" >"$WORK/views-expected"
  gregor_in_place && capture_views "$WORK/views-of-gregor" && diff "$WORK/views-expected" "$WORK/views-of-gregor" && wc -l "$WORK/views-expected"
}

console_kafka() {
  check "the console shows a real Kafka" kafka_with_shop
  real_kafka down
  check "the usual views have the same values when gregor serves Kafka's directory" same_views
  stop "$GREGOR_PID"
}

PARTS=${CONSOLE_PARTS:-$PARTS} choose_parts browser kafka || return
check "the console's test program builds" go build -o "$WORK/console" ./console
for part in "${CHOSEN_PARTS[@]}"; do "console_$part"; done
