# shellcheck shell=bash
# gregor mirrors a real Kafka and takes over its clients; sourced by run. SOURCES lists the versions of Kafka. Those before 4.0 run
# with ZooKeeper. The clients, and the Kafka that opens the promoted directory, have the version in KAFKA.

MIRROR=$WORK/mirror
SECRETS=$MIRROR/secrets
MODULES=org.apache.kafka.common.security
SMALL_CLUSTER=(offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 group.initial.rebalance.delay.ms=0
  log.cleaner.backoff.ms=200 log.cleaner.dedupe.buffer.size=4000000 auto.create.topics.enable=false)

build_mirror_clients() {
  rm -rf "$MIRROR" && mkdir -p "$SECRETS" "$MIRROR/tmp" && go build -o "$MIRROR/driver" ./mirror &&
    python3 -m venv "$MIRROR/venv" && "$MIRROR/venv/bin/pip" install -q --disable-pip-version-check confluent-kafka==2.16.2 &&
    mvn -q -B -f java/groups/pom.xml -Dkafka.version="$KAFKA" dependency:copy-dependencies \
      -DoutputDirectory="$MIRROR/classes" -DincludeArtifactIds=kafka-streams,rocksdbjni &&
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$JARS/*:$MIRROR/classes/*" -d "$MIRROR/classes" java/mirror/*.java
}

# client_file NAME MECHANISM MODULE OPTIONS writes the client properties for the user "mirror".
client_file() {
  printf '%s\n' security.protocol=SASL_SSL "sasl.mechanism=$2" "sasl.jaas.config=$MODULES.$3 required $4;" \
    ssl.{key,trust}store.type=PEM "ssl.truststore.location=$SECRETS/ca.crt" "ssl.keystore.location=$SECRETS/client.pem" >"$SECRETS/$1.properties"
}

write_secrets() {
  local password='username="mirror" password="mirror-password"'
  "$GREGOR" certs --dir "$MIRROR/certs" && cp "$MIRROR"/certs/{ca.crt,client.pem} "$SECRETS" &&
    client_file PLAIN PLAIN plain.PlainLoginModule "$password" &&
    client_file SCRAM-SHA-256 SCRAM-SHA-256 scram.ScramLoginModule "$password" &&
    client_file SCRAM-SHA-512 SCRAM-SHA-512 scram.ScramLoginModule "$password" &&
    client_file OAUTHBEARER OAUTHBEARER oauthbearer.OAuthBearerLoginModule 'unsecuredLoginStringClaim_sub="mirror"' &&
    client_file wrong-password SCRAM-SHA-512 scram.ScramLoginModule 'username="mirror" password="wrong"' &&
    client_file no-rights OAUTHBEARER oauthbearer.OAuthBearerLoginModule 'unsecuredLoginStringClaim_sub="stranger"'
}

pem_value() { sed -n "/BEGIN $1/,/END $1/p" "$MIRROR/certs/server.pem" | sed 's/$/\\n/' | tr -d '\n'; } # Kafka 2.8 needs a password for a key in a file

# source_keys prints the settings of the mirror's listener. The applications use the plain listener, as a super user.
source_keys() {
  local prefix=listener.name.sasl_ssl
  printf '%s\n' "${SMALL_CLUSTER[@]}" super.users=User:ANONYMOUS log.retention.hours=720 \
    "advertised.listeners=PLAINTEXT://127.0.0.1:$REAL_PORT,SASL_SSL://127.0.0.1:$SECURE_PORT" \
    ssl.{key,trust}store.type=PEM "ssl.truststore.location=$SECRETS/ca.crt" "$prefix.ssl.client.auth=required" \
    "ssl.keystore.key=$(pem_value 'PRIVATE KEY')" "ssl.keystore.certificate.chain=$(pem_value CERTIFICATE)" \
    sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER \
    "$prefix.plain.sasl.jaas.config=$MODULES.plain.PlainLoginModule required user_mirror=\"mirror-password\";" \
    "$prefix".scram-sha-{256,512}".sasl.jaas.config=$MODULES.scram.ScramLoginModule required;" \
    "$prefix.oauthbearer.sasl.jaas.config=$MODULES.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"kafka\";"
}

start_zookeeper() { # PORT
  printf '%s\n' "dataDir=$REAL_DIR/zookeeper" "clientPort=$1" clientPortAddress=127.0.0.1 admin.enableServer=false forceSync=no \
    >"$REAL_DIR/zookeeper.properties"
  java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -cp "$JARS/*" org.apache.zookeeper.server.ZooKeeperServerMain \
    "$REAL_DIR/zookeeper.properties" >>"$LOG" 2>&1 &
  ZOOKEEPER_PID=$!
  PIDS+=($!)
}

# start_source VERSION starts a Kafka with a plain listener on REAL_PORT, and the mirror's on SECURE_PORT.
start_source() {
  local KAFKA=$1 JARS listeners third
  read -r REAL_PORT SECURE_PORT third < <(free_port 3)
  REAL_DIR=$MIRROR/source-$1 listeners=listeners=PLAINTEXT://127.0.0.1:$REAL_PORT,SASL_SSL://127.0.0.1:$SECURE_PORT
  java_tools && mkdir "$REAL_DIR" || return 1
  sed "s|PORT|$REAL_PORT|g; s|CONTROLLER_AT|$third|g; s|DIR|$REAL_DIR/data|g" java/server.properties >"$REAL_DIR/server.properties"
  source_keys >>"$REAL_DIR/server.properties"
  if [ "${1%%.*}" -ge 4 ]; then
    printf '%s\n' "$listeners,CONTROLLER://127.0.0.1:$third" listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL \
      authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer >>"$REAL_DIR/server.properties"
    format_storage "$REAL_DIR/server.properties" || return 1
  else
    sed -i -E '/^(process.roles|node.id|controller\.|listener.security)/d' "$REAL_DIR/server.properties"
    printf '%s\n' "$listeners" broker.id=1 "zookeeper.connect=127.0.0.1:$third" zookeeper.{connection,session}.timeout.ms=120000 \
      authorizer.class.name=kafka.security.authorizer.AclAuthorizer >>"$REAL_DIR/server.properties"
    start_zookeeper "$third"
  fi
  real_kafka up
}

# start_target starts gregor on a configuration that Kafka can use too, and sets TARGET_DIR and TARGET_PORT.
start_target() { # VERSION
  local REAL_DIR=$MIRROR/target-$1 REAL_PORT controller
  read -r REAL_PORT controller < <(free_port 2)
  TARGET_DIR=$REAL_DIR TARGET_PORT=$REAL_PORT
  mkdir "$REAL_DIR" || return 1
  {
    sed "s|PORT|$REAL_PORT|g; s|CONTROLLER_AT|$controller|g; s|DIR|$REAL_DIR/data|g" java/server.properties
    printf '%s\n' "${SMALL_CLUSTER[@]}" "gregor.mirror.secrets.dirs=$SECRETS"
  } >"$REAL_DIR/server.properties"
  gregor_in_place
}

drive() { # VERSION STAGE
  LIMIT=1500 counted "$MIRROR/driver" -name "kafka $1" -gregor "$GREGOR" -python "$MIRROR/venv/bin/python" -secrets "$SECRETS" -served "$TARGET_DIR/served.json" \
    -source "127.0.0.1:$REAL_PORT" -secure "127.0.0.1:$SECURE_PORT" -target "127.0.0.1:$TARGET_PORT" "$2" \
    java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:SharedArchiveFile="$JARS/classes.jsa" -Xlog:disable "${LOG4J[@]}" \
    -Djava.io.tmpdir="$MIRROR/tmp" -cp "$JARS/*:$MIRROR/classes/*:$MIRROR/classes" Applications
}

has_no_password() { [ -d "$TARGET_DIR/data/__cluster_metadata-0" ] && ! grep -rl mirror-password "$TARGET_DIR/data" "$LOG"; }
kafka_opens_target() { REAL_DIR=$TARGET_DIR REAL_PORT=$TARGET_PORT real_kafka up; }

# mirror_from VERSION stops at the first failure, because each step builds on the previous one.
mirror_from() {
  local failed=${FAILED:?} KAFKA_PID='' ZOOKEEPER_PID='' GREGOR_PID=''
  unless_failed() { [ "$FAILED" -gt "$failed" ] || "$@"; }
  check "kafka $1 starts" start_source "$1"
  unless_failed check "gregor starts" start_target "$1"
  unless_failed drive "$1" move
  stop "$KAFKA_PID" -KILL
  stop "$ZOOKEEPER_PID" -KILL
  unless_failed drive "$1" failover
  stop "$GREGOR_PID"
  unless_failed check "kafka $1: the password is not in gregor's directory or log" has_no_password
  unless_failed check "kafka $1: gregor check accepts the promoted directory" "$GREGOR" check --quiet "$TARGET_DIR/data"
  unless_failed check "kafka $1: kafka $KAFKA starts on the promoted directory" kafka_opens_target
  unless_failed drive "$1" reopened
  stop "$KAFKA_PID" -KILL
}

mirror_suite() {
  local failed=$FAILED version
  local -x POLL=0.5
  check "the clients are built" build_mirror_clients
  check "the certificates and client properties are written" write_secrets
  [ "$FAILED" = "$failed" ] || return
  for version in ${SOURCES:-4.4.0 3.9.1 2.8.2}; do mirror_from "$version"; done
}

mirror_suite
