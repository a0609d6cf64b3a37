# Three nodes whose every listener is SASL_SSL, with an authorizer and short sessions. Brokers log in to each other by
# SCRAM, and to the controller by a certificate and PLAIN. Each node is a side; node 1 is the controller too.

secure_node() { # ID gregor|kafka
  local name=node$1 roles=broker listeners=SASL_SSL://${AT[node$1.SASL_SSL]}
  [ "$1" != 1 ] || roles+=,controller listeners+=,CONTROLLER://${AT[quorum]}
  {
    sed -nE "s|@SEC|$SEC|; /^(ssl|authorizer|delegation|group|log|controller)\./p" security/server.properties
    printf '%s\n' "node.id=$1" "process.roles=$roles" "listeners=$listeners" "log.dirs=$SEC/$name" "controller.quorum.voters=1@${AT[quorum]}" \
      listener.security.protocol.map=CONTROLLER:SASL_SSL,SASL_SSL:SASL_SSL inter.broker.listener.name=SASL_SSL super.users=User:admin \
      sasl.{enabled.mechanisms=PLAIN\,SCRAM-SHA-256\,SCRAM-SHA-512,mechanism.inter.broker.protocol=SCRAM-SHA-512,mechanism.controller.protocol=PLAIN} \
      listener.name.controller.ssl.client.auth=required listener.name.{controller,sasl_ssl.scram-sha-512}.connections.max.reauth.ms=5000 \
      {offsets.topic,transaction.state.log}.num.partitions=3
    jaas SASL_SSL CONTROLLER | grep -v oauthbearer
  } >"$SEC/$name.properties"
  rm -rf "${SEC:?}/$name" && format "$name" --add-scram 'SCRAM-SHA-512=[name=admin,password=secret]' && launch "$name" "$2"
}

each_node() { SIDE=node1 "$@" && SIDE=node2 "$@" && SIDE=node3 "$@"; }
admin_kcat() { by PLAIN SASL_SSL LOGIN=admin secure_kcat "$@"; }
lists() { admin_kcat -L | grep -cE "$2" | grep -x "$1"; } # COUNT PATTERN

begin_secure_cluster() { # FIRST SECOND
  addresses quorum node{1,2,3}.SASL_SSL
  secure_node 1 "$1" && secure_node 2 "$2" && secure_node 3 gregor && each_node await 150 lists 1 ' 3 brokers' &&
    admin TopicCommand --create --topic alice --replica-assignment 1:2:3,2:3:1,3:1:2 --config min.insync.replicas=3 &&
    each_node await 60 lists 3 'isrs: .,.,.$'
}

# replicates: a transaction is read once all replicas have its records and its markers. Each id has another coordinator.
replicates() {
  local id
  for id in a b c; do seq -f "%g:$id" 100 | admin_kcat -P -K: -t alice -m 60 -X transactional.id=$id || return 1; done
  cmp <(admin_kcat -X auto.offset.reset=earliest -q -c 300 -f '%k:%s\n' -G all alice | sort) <(printf '%s\n' {1..100}:{a,b,c} | sort)
}

spreads() {
  acls --add --allow-principal User:alice --producer --topic alice && enrol carol &&
    tee "$SEC"/node{1,3}.carol.token <"$SEC/node2.carol.token" && each_node soon is_enrolled carol
}

# forwards: alice may create the topic of her name, which exists, and no other.
forwards() { "$WORK/login" create alice | grep TOPIC_ALREADY_EXISTS && "$WORK/login" create other | grep TOPIC_AUTHORIZATION_FAILED; }

part_cluster() {
  local SIDE=node2 POLL=0.5 pair id
  for pair in "kafka gregor" "gregor kafka"; do
    local under="SASL_SSL under ${pair% *}:" failed=$FAILED
    step "$under brokers of both join" begin_secure_cluster $pair
    step "$under records and transactions reach all replicas" replicates
    step "$under a user, ACLs and a token hold on every node" spreads
    step "$under the controller judges a forwarded request by its client" each_node by PLAIN SASL_SSL forwards
    for id in 1 2 3; do stop "${SIDE_PID[node$id]:-}" -KILL; done
  done
}
