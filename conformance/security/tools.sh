# Kafka's tools print for gregor what they print for Kafka.

acls() { admin AclCommand "$@"; }
configs() { admin ConfigCommand "$@"; }
tokens() { admin DelegationTokenCommand "$@"; }
as_alice() { by SCRAM-SHA-512 SASL_SSL tool "$@"; }

# listed [FLAGS...]: the tool prints a hash table. Here each ACL has its resource in front, and they are sorted.
listed() { acls --list "$@" | awk '/^Current/ { resource = $0; next } NF { $1 = $1; print resource $0 }' | sort; return "${PIPESTATUS[0]}"; }

# sorted CMD...: Kafka's order of users, and of a user's mechanisms, is that of a hash table too, and changes with each start.
sorted() { "$@" | sed -E 's/(SCRAM-SHA-512\S+), (SCRAM-SHA-256\S+)/\2, \1/' | sort; return "${PIPESTATUS[0]}"; }

does() { check "the same of $1" same "${@:2}"; }       # NAME PATTERN CMD...
shows() { check "the same of $1" soon same "${@:2}"; } # likewise, for a command that changes nothing

tool_acls() {
  local bob=(--allow-principal User:bob)
  does "kafka-acls --add" 'DENY.*exit 0' acls --add "${bob[@]}" --deny-principal User:eve --operation Read --operation Alter --topic bob --topic '*'
  does "kafka-acls --producer" 'IDEMPOTENT_WRITE.*exit 0' acls --add "${bob[@]}" --producer --idempotent --topic bob-out --transactional-id bob
  does "kafka-acls --consumer, prefixed" 'PREFIXED.*exit 0' acls --add "${bob[@]}" --consumer --topic bo --group bo --resource-pattern-type prefixed
  does "kafka-acls on a user" 'CREATE_TOKENS.*exit 0' acls --add "${bob[@]}" --operation CreateTokens --user-principal User:eve
  does "kafka-acls with CIDR" '/8.*exit 0' acls --add "${bob[@]}" --allow-host 10.0.0.0/8 --allow-host 2001:db8::/32 --operation Describe --cluster
  check "both refuse a bad CIDR" differs "InvalidRequestException: Invalid CIDR notation '10.0.0.0/33': "{Value,want} \
    acls --add "${bob[@]}" --allow-host 10.0.0.0/33 --cluster
  shows "kafka-acls --list" 'db8.*exit 0' listed
  shows "kafka-acls --list --principal" 'DENY.*exit 0' listed --principal User:eve
  shows "kafka-acls --list of what matches" 'PREFIXED.*exit 0' listed --topic bob --resource-pattern-type match
  does "kafka-acls --add of what is there" 'already exists.*exit 0' acls --add "${bob[@]}" --operation Read --topic bob
  does "kafka-acls --remove --producer" 'exit 0' acls --remove --force "${bob[@]}" --producer --topic bob-out
  does "kafka-acls --remove of a resource" 'exit 0' acls --remove --force --topic '*'
  shows "kafka-acls --list of what is removed" '^exit 0' listed --topic '*' --topic bob-out
  shows "kafka-acls --list of what is left" 'name=bob,.*exit 0' listed
}

tool_users() {
  local bob=(--entity-type users --entity-name bob) app=(--entity-type clients --entity-name app) ip=(--entity-type ips --entity-name 10.0.0.1)
  does "kafka-configs, a password" Completed configs "${bob[@]}" --alter --add-config 'SCRAM-SHA-256=[iterations=8192,password=first]'
  does "kafka-configs, another mechanism" Completed configs "${bob[@]}" --alter --add-config 'SCRAM-SHA-512=[password=second]'
  does "kafka-configs, too many iterations" 'Too many' configs "${bob[@]}" --alter --add-config 'SCRAM-SHA-512=[iterations=20000,password=x]'
  shows "a new user's login" 'exit 0' by SCRAM-SHA-256 SASL_SSL LOGIN=bob PASSWORD=first tool TopicCommand --list --topic none
  does "kafka-configs, a user's quotas" Completed configs "${bob[@]}" --alter \
    --add-config producer_byte_rate=1024,consumer_byte_rate=2048,request_percentage=12.5,controller_mutation_rate=3
  does "kafka-configs, the users' default" Completed configs --entity-type users --entity-default --alter --add-config producer_byte_rate=1000000000
  does "kafka-configs, a client" Completed configs "${app[@]}" --alter --add-config consumer_byte_rate=4096
  does "kafka-configs, a user's client" Completed configs "${bob[@]}" "${app[@]}" --alter --add-config consumer_byte_rate=512
  does "kafka-configs, an address" Completed configs "${ip[@]}" --alter --add-config connection_creation_rate=7
  does "kafka-configs, the addresses' default" Completed configs --entity-type ips --entity-default --alter --add-config connection_creation_rate=100000
  does "kafka-configs, a negative quota" 'greater than 0' configs "${app[@]}" --alter --add-config producer_byte_rate=-1
  does "kafka-configs, half a byte" fractional configs "${app[@]}" --alter --add-config producer_byte_rate=0.5
  shows "kafka-configs --describe, a user" '12.5.*8192' sorted configs --describe "${bob[@]}"
  shows "kafka-configs --describe, users" 'default.*alice' sorted configs --describe --entity-type users
  shows "kafka-configs --describe, an unknown user" 'exit 0' configs --describe --entity-type users --entity-name nobody
  shows "kafka-configs --describe, clients" 4096 configs --describe --entity-type clients
  shows "kafka-configs --describe, users' clients" 512 configs --describe --entity-type users --entity-type clients
  shows "kafka-configs --describe, addresses" 100000 sorted configs --describe --entity-type ips
  does "kafka-configs, deleting quotas" Completed configs "${bob[@]}" --alter --delete-config request_percentage,consumer_byte_rate
  does "kafka-configs, deleting a password" Completed configs "${bob[@]}" --alter --delete-config SCRAM-SHA-256
  does "kafka-configs, deleting it again" 'does not exist' configs "${bob[@]}" --alter --delete-config SCRAM-SHA-256
  shows "kafka-configs --describe of what is left" 'are SCRAM-SHA-512=iterations=4096.exit 0' configs --describe "${bob[@]}"
  shows "a deleted password's login" 'Authentication failed' by SCRAM-SHA-256 SASL_SSL LOGIN=bob PASSWORD=first knock java
  does "kafka-configs, a password again" Completed configs "${bob[@]}" --alter --add-config 'SCRAM-SHA-256=[password=third]'
}

presented() { openssl s_client -connect "${AT[$SIDE.RELOADED]}" 2>/dev/null </dev/null | openssl x509 -noout -serial; }

tool_certificates() {
  local broker=(--entity-type brokers --entity-name 1) key=listener.name.reloaded.ssl.keystore
  does "kafka-configs, a new certificate" Completed configs "${broker[@]}" --alter --add-config "$key.location=$SEC/renewed.p12,$key.password=changeit"
  check "both refuse a certificate of another name" differs 'InvalidRequestException: '{Invalid,$key}'.*Keystore DistinguishedName does not match' \
    configs "${broker[@]}" --alter --add-config "$key.location=$SEC/alice.p12"
  does "kafka-configs, a certificate for no listener" 'listener prefix.*exit 1' configs "${broker[@]}" --alter --add-config "ssl.keystore.location=$SEC/renewed.p12"
  shows "the listener's certificate" "$(openssl x509 -in "$SEC/renewed.crt" -noout -serial)" presented
  shows "kafka-configs --describe, a broker" 'password=null sensitive=true' configs "${broker[@]}" --describe
}

with_hmac() { "$@" --hmac "$(cut -d' ' -f2 "$SEC/$SIDE.$TOKEN.token")"; }

tool_tokens() {
  local TOKEN=tool name=kafka-delegation-tokens create=(DelegationTokenCommand --create --max-life-time-period -1)
  does "$name --create for another owner" 'User:alice +User:admin +\[User:bob\]' new_token tool --renewer-principal User:bob
  shows "$name --describe" 'tokens : 1.*ID HMAC User:alice' tokens --describe --owner-principal User:bob
  shows "$name --describe by a stranger" 'tokens : 0' by PLAIN SASL_SSL LOGIN=p tool DelegationTokenCommand --describe --owner-principal User:bob
  shows "a token's login" '^alice.exit 0' by token SASL_SSL MECHANISM=SCRAM-SHA-512 knock java
  does "$name --create by a token" 'not allowed' by token SASL_SSL tool "${create[@]}"
  does "$name --create without the right" 'authorization failed' as_alice "${create[@]}" --owner-principal User:bob
  does "$name --renew" 'Completed.*exit 0' with_hmac as_alice DelegationTokenCommand --renew --renew-time-period 3600000
  does "$name --renew by a stranger" 'not valid Owner' with_hmac by PLAIN SASL_SSL LOGIN=p tool DelegationTokenCommand --renew --renew-time-period -1
  does "$name --expire" 'Completed.*exit 0' with_hmac as_alice DelegationTokenCommand --expire --expiry-time-period -1
  shows "$name --describe of what has expired" 'tokens : 0' tokens --describe --owner-principal User:bob
  shows "$name --renew of what has expired" 'not found' with_hmac as_alice DelegationTokenCommand --renew --renew-time-period -1
  shows "an expired token's login" 'Authentication failed' by token SASL_SSL knock java
}

part_tools() {
  tool_acls
  tool_users
  tool_certificates
  tool_tokens
}
