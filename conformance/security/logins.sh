# Clients log in. A client either produces the lines of its input to TOPIC, or consumes and prints 1,000 records in the group of that name.
# It learns how to log in from the variables that `by` exports. When it is refused it says why, and fails.

PYTHON_CLIENTS=(confluent-kafka==2.16.2 kafka-python==3.0.13) NODE_CLIENT=kafkajs@2.2.4
PASSWORDS="PLAIN SCRAM-SHA-256 SCRAM-SHA-512"
declare -A WAYS=( # beside mTLS
  [java]="$PASSWORDS unsecured JWKS token" [franz-go]="$PASSWORDS JWKS token" [kcat]="PLAIN unsecured" [confluent-kafka]="$PASSWORDS unsecured JWKS"
  [sarama]="$PASSWORDS JWKS" [sarama-raw]=$PASSWORDS [kafka-python]="$PASSWORDS JWKS" [kafka-go]=$PASSWORDS [kafkajs]=$PASSWORDS
)

install_clients() {
  local mark="$WORK/python/.complete $(python3 -V) ${PYTHON_CLIENTS[*]} $NODE_CLIENT"
  need npm && PYTHON=$(python3 -c 'import sys; print(sys.executable)') || return 1 # without the slow shim of a version manager
  [ -f "$mark" ] && return
  { python3 -m pip -V || install_package python3-pip; } && python3 -m pip install -q --upgrade --target "$WORK/python" "${PYTHON_CLIENTS[@]}" &&
    npm install --no-audit --no-fund --ignore-scripts --prefix "$WORK/node" $NODE_CLIENT && touch "$mark"
}

# by WAY PROTOCOL [VARIABLE=VALUE...] CMD...: as alice, unless the variables say otherwise.
by() {
  local -x WAY=$1 PROTOCOL=$2 MECHANISM=$1 LISTENER=$2 LOGIN=alice PASSWORD=secret CA=$SEC/ca.crt CERT= TOPIC=alice BROKER
  case $WAY in
    mTLS) MECHANISM= CERT=$SEC/alice.pem ;;
    unsecured) MECHANISM=OAUTHBEARER LISTENER=DEV_$2 ;;
    JWKS) MECHANISM=OAUTHBEARER PASSWORD=$(new_jwt) ;;
    token) MECHANISM=SCRAM-SHA-256 && read -r LOGIN PASSWORD <"$SEC/$SIDE.${TOKEN:-alice}.token" ;;
  esac
  shift 2
  while [[ $1 = *=* ]]; do local -x "$1" && shift; done
  BROKER=${AT[$SIDE.$LISTENER]}
  "$@"
}

new_jwt() { issuer token | cut -d'"' -f4; }

java_properties() {
  local entry="scram.ScramLoginModule required username=\"$LOGIN\" password=\"$PASSWORD\"" oauth=oauthbearer.OAuthBearerLogin
  case $WAY in
    PLAIN) entry=${entry/scram.Scram/plain.Plain} ;;
    token) entry+=' tokenauth="true"' ;;
    unsecured) entry="${oauth}Module required unsecuredLoginStringClaim_sub=\"$LOGIN\"" ;;
    JWKS)
      entry="${oauth}Module required"
      printf 'sasl.%s\n' "login.callback.handler.class=$MODULES.${oauth}CallbackHandler" "oauthbearer.token.endpoint.url=$ISSUER/token" \
        oauthbearer.client.credentials.client.{id="$LOGIN",secret=secret}
      ;;
  esac
  printf '%s\n' "security.protocol=$PROTOCOL" "client.id=$TOPIC" ssl.truststore.{type=PEM,location="$CA"}
  [ -z "$CERT" ] || printf '%s\n' ssl.keystore.{type=PEM,location="$CERT"}
  [ -z "$MECHANISM" ] || printf '%s\n' "sasl.mechanism=$MECHANISM" "sasl.jaas.config=$MODULES.$entry;"
}

librdkafka_properties() {
  printf '%s\n' "bootstrap.servers=$BROKER" "security.protocol=$PROTOCOL" "client.id=$TOPIC" "ssl.ca.location=$CA" ${MECHANISM:+"sasl.mechanisms=$MECHANISM"}
  case $WAY in
    mTLS) printf '%s\n' ssl.{key,certificate}.location="$CERT" ;;
    unsecured) printf '%s\n' enable.sasl.oauthbearer.unsecure.jwt=true "sasl.oauthbearer.config=principal=$LOGIN" ;;
    JWKS) printf 'sasl.oauthbearer.%s\n' method=oidc "token.endpoint.url=$ISSUER/token" client.{id="$LOGIN",secret=secret} ;;
    *) printf '%s\n' "sasl.username=$LOGIN" "sasl.password=$PASSWORD" ;;
  esac
}

tool() { # CLASS ARGS...
  local file=$SEC/client.$BASHPID
  java_properties >"$file" && in_jvm "org.apache.kafka.tools.$1" --bootstrap-server "$BROKER" --command-config "$file" "${@:2}"
}
admin() { by PLAIN SASL_SSL LOGIN=admin tool "$@"; }
secure_kcat() { timeout 150 kcat -F <(librdkafka_properties) "$@"; }

client() { # NAME produce|consume
  case $1.$2 in
    java.produce) tool TopicCommand --list --topic "$TOPIC" && tool ConsoleProducer --topic "$TOPIC" --command-property linger.ms=5 ;;
    java.consume)
      tool consumer.ConsoleConsumer --topic "$TOPIC" --group "$TOPIC" --from-beginning --max-messages 1000 &&
        tool consumer.group.ConsumerGroupCommand --describe --group "$TOPIC" | grep -E ' 1000 +1000 +0 ' >&2
      ;;
    kcat.produce) secure_kcat -P -t "$TOPIC" ;;
    kcat.consume) secure_kcat -X auto.offset.reset=earliest -q -c 1000 -G "$TOPIC" "$TOPIC" ;;
    confluent-kafka.* | kafka-python.*) PYTHONPATH=$WORK/python timeout 150 "$PYTHON" security/client.py "$@" <(librdkafka_properties) ;;
    kafkajs.*) NODE_PATH=$WORK/node/node_modules timeout 150 node --disable-warning=TimeoutNegativeWarning security/client.js "$2" ;; # KafkaJS causes it with any broker
    *) timeout 150 "$WORK/login" "$@" ;;
  esac
}

# knock [CLIENT]: one record, to see whether it is let in.
knock() { client "${1:-franz-go}" produce <<<knock; }

# new_token NAME [FLAGS...]: for alice, to be used with TOKEN=NAME.
new_token() {
  local out
  out=$(admin DelegationTokenCommand --create --max-life-time-period -1 --owner-principal User:alice "${@:2}") && echo "$out" &&
    awk '$2 ~ /==$/ { print $1, $2 }' <<<"$out" >"$SEC/$SIDE.$1.token"
}

new_topic() { "$GREGOR" topics create "$1" -b "${AT[$SIDE.PLAINTEXT]}" && await 60 kcat -b "${AT[$SIDE.PLAINTEXT]}" -Q -t "$1:0:-1"; }

# welcome_alice: only she may use what begins with her name, so each login shows that it ends in her principal.
welcome_alice() {
  admin AclCommand --add --allow-principal User:alice --producer --consumer --topic alice --group alice --resource-pattern-type prefixed &&
    new_token alice && new_topic alice && soon by token SASL_SSL round_trip franz-go
}

round_trip() { # CLIENT
  local -x TOPIC=alice-$1-$SRANDOM
  local got
  new_topic "$TOPIC" && seq 1000 | client "$1" produce && got=$(client "$1" consume) && cmp <(seq 1000) - <<<"$got"
}

logs_in() { # CLIENT
  local way protocol
  for way in ${WAYS[$1]}; do
    for protocol in SASL_PLAINTEXT SASL_SSL; do check "$1 logs in by $way over $protocol" both by "$way" $protocol round_trip "$1"; done
  done
  [ "$1" = sarama-raw ] || check "$1 logs in by mTLS" both by mTLS SSL round_trip "$1"
}

is_refused() { # CLIENT
  local client=$1 way denied='[Aa]uthentication ?[Ff]ailed' distrust='certificate|handshake'
  refusal() { check "$client is told what Kafka tells it: $1" soon same "($2).*exit 1$" by "${@:3}" knock "$client"; }
  [ "$client" != sarama-raw ] || denied=EOF
  for way in PLAIN SCRAM-SHA-512; do
    refusal "wrong password, $way" "$denied" $way SASL_SSL PASSWORD=wrong
    refusal "unknown user, $way" "$denied" $way SASL_PLAINTEXT LOGIN=nobody
  done
  [ "$client" != sarama-raw ] || return 0
  [[ ${WAYS[$client]} != *token ]] || refusal "HMAC with a typo" "$denied" token SASL_SSL with_typo
  refusal "the broker's certificate has expired" "$distrust" PLAIN SASL_SSL LISTENER=EXPIRED
  refusal "the broker's certificate is alien" "$distrust" PLAIN SASL_SSL "CA=$SEC/alien-ca.crt"
  refusal "wrong host name" "$distrust" PLAIN SASL_SSL LISTENER=MISNAMED
  local unknown='unknown certificate.exit|certificate unknown'
  local -A alert=([expired]='expired certificate|certificate expired' [alien]='unknown certificate authority|unknown ca')
  for way in expired alien; do
    if [ "$client" = java ]; then # which does not tell the alert
      refusal "its certificate is $way" "$distrust" mTLS SSL "CERT=$SEC/$way.pem"
    else
      check "$client is refused by both: its certificate is $way" soon differs "$unknown" "${alert[$way]}" by mTLS SSL "CERT=$SEC/$way.pem" knock "$client"
    fi
  done
}

with_typo() { PASSWORD=${PASSWORD:1} "$@"; }

keys_rotate() {
  local old=(by JWKS SASL_SSL "PASSWORD=$(new_jwt)" knock)
  both "${old[@]}" && issuer rotate && both soon by JWKS SASL_SSL knock && soon same 'invalid_token.*exit 1$' "${old[@]}"
}

part_logins() {
  local client way
  for client in "${!WAYS[@]}"; do lane logs_in "$client" && lane is_refused "$client"; done
  # Before 2.6.1 librdkafka repeats its nonce, and since 4.0 Kafka refuses that (CVE-2024-56128). confluent-kafka has a newer one.
  for way in SCRAM-SHA-{256,512}\ SASL_{PLAINTEXT,SSL}; do SIDE=gregor check "kcat logs in to gregor by ${way/ / over }" by $way round_trip kcat; done
}
