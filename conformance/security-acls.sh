# What principals may do, beside a real Kafka; sourced by security.sh.

# guarded_keys PORT CONTROLLER SASL
guarded_keys() {
  printf '%s\n' "listeners=PLAINTEXT://127.0.0.1:$1,CONTROLLER://127.0.0.1:$2,USERS://127.0.0.1:$3" "advertised.listeners=PLAINTEXT://127.0.0.1:$1,USERS://127.0.0.1:$3" \
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN \
    'listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret" user_p="secret";' \
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer 'super.users=User:ANONYMOUS;User:admin' delegation.token.secret.key=key \
    offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1 \
    group.consumer.assignment.interval.ms=0 auto.create.topics.enable=true
}

# new_guarded NAME: formats a directory, whose users log in at the address that is added to GUARDED.
new_guarded() {
  local port
  port=$(free_port) && new_real_kafka "$WORK/acls-$1" && guarded_keys "$REAL_PORT" "$REAL_CONTROLLER" "$port" >>"$REAL_DIR/server.properties" &&
    GUARDED+=("127.0.0.1:$port")
}

both_guarded() {
  GUARDED=()
  go build -o "$WORK/matrix" ./matrix && new_guarded kafka && real_kafka up && new_guarded gregor && gregor_in_place
}

check "kafka and gregor start with an authorizer" both_guarded
counted "$WORK/matrix" "${GUARDED[@]}"
stop "$GREGOR_PID"
stop "$KAFKA_PID" -KILL
