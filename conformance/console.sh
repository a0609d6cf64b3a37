# shellcheck shell=bash
# The web console in Chromium, and its values beside those of a real Kafka; sourced by run.

CONSOLE_KEYS=(authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true
  super.users=User:ANONYMOUS offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 share.coordinator.state.topic.num.partitions=2)

LINK='' SHOP='' CONSOLE_PID='' TRAFFIC_PID='' # a part continues after a failed startup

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

# fill_shop ADDRESS COMMAND... runs those commands of the test program, and starts the traffic. It sets SHOP and TRAFFIC_PID.
fill_shop() {
  local command
  SHOP=$1
  for command in "${@:2}"; do "$WORK/console" "$command" "$SHOP" || return 1; done
  "$WORK/console" traffic "$SHOP" >>"$LOG" 2>&1 &
  TRAFFIC_PID=$!
  PIDS+=($!)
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
  await 60 "$GREGOR" cluster health -b "127.0.0.1:$port" && fill_shop "127.0.0.1:$port" seed schemas cases && link_to_shop
}

link_to_shop() { LINK=$("$GREGOR" console --link --data "$WORK/console-data/1"); }

# browse [FLAGS...] uses up LINK. The commands in pages.json need the variables.
browse() {
  export GREGOR WORK SHOP
  LIMIT=1800 counted "$WORK/browsertest" -link "$LINK" -pages console/pages.json -axe "$WORK/axe/node_modules/axe-core/axe.min.js" \
    -screenshots "${SCREENSHOTS:-}" "$@"
}

console_browser() {
  check "a cluster with data and traffic starts" start_shop
  browse
  check "the broker prints a further link" link_to_shop
  browse -freeze "$SHOP_PID" -only '^(cluster|tail)$' # the console is frozen too
  check "gregor console starts" start_console "$SHOP"
  browse -freeze "$SHOP_PID" -only topics
  stop "$CONSOLE_PID"
  stop "$TRAFFIC_PID"
  stop "$SHOP_PID"
}

# start_secured_shop starts three nodes that deny what no ACL allows. It sets NODE_PIDS, and LINK to the console of the first.
start_secured_shop() {
  local ports id voters dir=$WORK/console-secured
  read -ra ports <<<"$(free_port 15)" # for each node: the three listeners, HTTP and the registry
  voters=1@127.0.0.1:${ports[2]},2@127.0.0.1:${ports[7]},3@127.0.0.1:${ports[12]}
  LINK=http://127.0.0.1:${ports[3]}/console/ NODE_PIDS=()
  rm -rf "$dir" && mkdir "$dir" || return 1
  for id in 1 2 3; do
    set -- "${ports[@]:5*(id-1):5}"
    printf '%s\n' "${CONSOLE_KEYS[@]}" allow.everyone.if.no.acl.found=false process.roles=broker,controller "node.id=$id" "log.dirs=$dir/$id" \
      "listeners=BROKERS://127.0.0.1:$1,CLIENTS://127.0.0.1:$2,CONTROLLER://127.0.0.1:$3" "controller.quorum.voters=$voters" \
      listener.security.protocol.map=BROKERS:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT controller.listener.names=CONTROLLER \
      inter.broker.listener.name=BROKERS sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512 gregor.console.changes.enable=true >"$dir/$id.properties"
    "$GREGOR" serve --config "$dir/$id.properties" --http "127.0.0.1:$4" --registry "127.0.0.1:$5" >>"$LOG" 2>&1 &
    NODE_PIDS+=($!)
    PIDS+=($!)
  done
  await 60 "$GREGOR" cluster health -b "127.0.0.1:${ports[0]}" && fill_shop "127.0.0.1:${ports[0]}" seed schemas &&
    echo example | "$GREGOR" users add guest --mechanism SCRAM-SHA-256 -b "$SHOP" && "$GREGOR" acls add guest describe topic:orders -b "$SHOP"
}

# The user billing may read the topic orders and the group billing, and guest may only describe that topic. These words occur only
# in the rest of the shop.
SHOP_SECRETS='page-views|payments-dlt|dead-letters|returns-2019|warehouse-export|email-queue|analytics|mailer|checkout|alert\(1\)'
SHOP_SECRETS+='|wallet|shop\.Address|carrier|Brno|console-secured'

console_restricted() {
  local pid
  check "three nodes with SCRAM and ACLs start" start_secured_shop
  browse -pages console/restricted.json -secrets "$SHOP_SECRETS"
  for pid in "$TRAFFIC_PID" "${NODE_PIDS[@]}"; do stop "$pid"; done
}

# capture_views FILE saves the values of the usual views, for the broker on REAL_PORT.
capture_views() {
  start_console "127.0.0.1:$REAL_PORT" && "$WORK/console" capture "$LINK" >"$1"
  local status=$?
  stop "$CONSOLE_PID"
  return $status
}

start_shop_kafka() {
  local defaults_that_differ=(log.retention.hours=168 log.flush.interval.messages=1)
  new_real_kafka "$WORK/console-kafka" "${CONSOLE_KEYS[@]}" "${defaults_that_differ[@]}" \
    {transaction.state.log,share.coordinator.state.topic}.{replication.factor,min.isr}=1 && real_kafka up
}

kafka_with_shop() { start_shop_kafka && "$WORK/console" seed "127.0.0.1:$REAL_PORT" && capture_views "$WORK/views-of-kafka"; }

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

kafka_with_traffic() { start_shop_kafka && fill_shop "127.0.0.1:$REAL_PORT" seed cases && start_console "$SHOP" --allow-changes; }

# This part has its own Kafka, because traffic and changes would spoil the comparison above.
console_kafka-browser() {
  check "gregor console connects to a real Kafka with data and traffic" kafka_with_traffic
  browse -kafka
  stop "$CONSOLE_PID"
  stop "$TRAFFIC_PID"
  real_kafka down
}

PARTS=${CONSOLE_PARTS:-$PARTS} choose_parts browser restricted kafka kafka-browser || return
check "the console's test program builds" go build -o "$WORK/console" ./console
[ "${CHOSEN_PARTS[*]}" = kafka ] || check "Chromium and axe-core are available" browser_tools
for part in "${CHOSEN_PARTS[@]}"; do "console_$part"; done
