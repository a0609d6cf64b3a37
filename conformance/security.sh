# What principals may do, beside a real Kafka; sourced by run.

ACL_KEYS=(authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer 'super.users=User:ANONYMOUS;User:admin'
  offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1
  group.consumer.assignment.interval.ms=0 auto.create.topics.enable=true)

guarded_kafka() {
  USERS=127.0.0.1:$(free_port)
  go build -o "$WORK/matrix" ./matrix && new_real_kafka "$WORK/acls" "${ACL_KEYS[@]}" || return 1
  local clients=PLAINTEXT://127.0.0.1:$REAL_PORT,USERS://$USERS
  printf '%s\n' "listeners=$clients,CONTROLLER://127.0.0.1:$REAL_CONTROLLER" "advertised.listeners=$clients" sasl.enabled.mechanisms=PLAIN \
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT \
    'listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret" user_p="secret";' \
    >>"$REAL_DIR/server.properties"
  real_kafka up
}

check "kafka starts with an authorizer" guarded_kafka
counted "$WORK/matrix" "$USERS" "${ACL_KEYS[@]}"
stop "$KAFKA_PID" -KILL
