#!/bin/bash
# make.sh JARS-OF-4.4.0 JARS-OF-3.9.1 has Apache Kafka write the directories beside it. All secrets in them are these.
set -Eeu
new=$1 old=$2 here=$(cd "$(dirname "$0")" && pwd)
cd "$(mktemp -d)"
java="java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp"
format() { # JARS DIR NODE OPTION...
  printf '%s\n' process.roles=broker,controller controller.listener.names=C "log.dirs=$2" "node.id=$3" "${keys[@]}" >server.properties
  $java "$1/*" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qg -c server.properties --add-scram 'SCRAM-SHA-512=[name=admin,password=pencil]' "${@:4}"
}
for n in 1 2 3; do
  keys=("listeners=PLAINTEXT://n$n:9092,C://n$n:9093" controller.quorum.bootstrap.servers=n1:9093)
  format "$new" three-4.4.0/$n $n --initial-controllers 1@n1:9093:MvDxzVmcRsaTz33bUuRU6A,2@n2:9093:07R5amHmR32VDA6jHkGbTA,3@n3:9093:JEXY6aqzQY-32P5TStzaFg
  keys[1]=controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093
  format "$old" three-3.9.1/$n $n
done

login='sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="pencil";'
keys=(listeners=PLAINTEXT://127.0.0.1:23191,S://127.0.0.1:23192,C://127.0.0.1:23193 controller.quorum.voters=1@127.0.0.1:23193
  listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT,S:SASL_PLAINTEXT sasl.enabled.mechanisms=SCRAM-SHA-512 "listener.name.s.scram-sha-512.$login"
  authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer 'super.users=User:ANONYMOUS;User:admin' metadata.max.idle.interval.ms=0
  delegation.token.secret.key=key delegation.token.max.lifetime.ms=4000000000000 delegation.token.expiry.time.ms=3000000000000)
format "$new" used 1
mkdir one-4.4.0 && cp -r used one-4.4.0/1
$java "$new/*" kafka.Kafka server.properties &
trap 'kill $!' ERR
printf '%s\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 "$login" >client.properties
tool() { $java "$new/*" "org.apache.kafka.tools.$1" "${@:2}" --bootstrap-server 127.0.0.1:23192 --command-config client.properties; }
tool AclCommand --add --allow-principal User:alice --operation Create --topic alice- --resource-pattern-type prefixed
tool ConfigCommand --alter --user alice --add-config 'SCRAM-SHA-256=[iterations=8192,password=wonder]'
tool ConfigCommand --alter --user alice --add-config producer_byte_rate=1024
tool DelegationTokenCommand --create --max-life-time-period -1 --owner-principal User:alice --renewer-principal User:admin |
  awk '$3 == "User:alice" { print $1, $2 }' >token.txt
kill $! && wait
find . -name '*index' -delete -o -name .lock -delete
cp -r three-* one-* used token.txt "$here"
