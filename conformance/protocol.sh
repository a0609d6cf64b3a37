# shellcheck shell=bash
# All versions of the common APIs, and the messages of admin errors, beside a real Kafka; sourced by run.

PROTOCOL_KEYS=("${GROUP_KEYS[@]}" auto.create.topics.enable=false)

# Each cluster begins as one node with Kafka's configuration file, so that node has all internal topics.
start_first_nodes() {
  go build -o "$WORK/differential" ./differential &&
    new_real_kafka "$WORK/protocol-gregor" "${PROTOCOL_KEYS[@]}" && rm -rf "$REAL_DIR/data" && gregor_in_place &&
    GREGOR_PORT=$REAL_PORT &&
    new_real_kafka "$WORK/protocol-kafka" "${PROTOCOL_KEYS[@]}" && real_kafka up
}

# second_node DIR prints the configuration of a broker for the cluster in DIR.
second_node() {
  grep -v '^\(node.id\|process.roles\|listeners\|advertised.listeners\|log.dirs\)=' "$1/server.properties"
  printf '%s\n' node.id=2 process.roles=broker "listeners=PLAINTEXT://127.0.0.1:$(free_port)" "log.dirs=$1/second"
}

start_second_nodes() {
  second_node "$WORK/protocol-gregor" >"$WORK/protocol-gregor/second.properties"
  "$GREGOR" serve --config "$WORK/protocol-gregor/second.properties" &
  PIDS+=($!)
  second_node "$REAL_DIR" >"$REAL_DIR/second.properties" && format_storage "$REAL_DIR/second.properties" && start_kafka "$REAL_DIR/second.properties"
}

compare_parts() { counted "$WORK/differential" -only "$1" "127.0.0.1:$REAL_PORT" "127.0.0.1:$GREGOR_PORT"; }

check "kafka and gregor start" start_first_nodes
compare_parts versions,admin-errors
check "each gets a second broker" start_second_nodes
compare_parts other-leader
stop_all
