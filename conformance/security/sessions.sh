# Sessions of two seconds (KIP-368). The listener advertises a relay, which notes what becomes of each connection.

start_relay() {
  "$WORK/login" watch "${AT[$SIDE.RELAY]}" "${AT[$SIDE.SESSIONS]}" >"$SEC/$SIDE.sessions" 2>>"$LOG" &
  PIDS+=($!)
}

a_minute() {
  python3 -u -c '
import time
for n in range(1000):
    print(n + 1)
    time.sleep(0.06)'
}

# stays CLIENT: producer and consumer have one connection each. Clients renew as little as 100 ms before the end, so on a busy machine
# one is late now and then, with Kafka too; then, and only then, it has to lose its connection.
stays() {
  local -x TOPIC=alice-$1-stays
  local got used renewed late cut event
  new_topic "$TOPIC" || return 1
  a_minute | client "$1" produce &
  got=$(client "$1" consume) && wait $! && cmp <(seq 1000) - <<<"$got" || return 1
  for event in used renewed late cut; do local $event="$(grep -cx "$TOPIC $event" "$SEC/$SIDE.sessions")"; done
  echo "$used connections, $renewed renewals, $late late, $cut cut"
  ((cut == 0 && renewed >= 30)) && [[ $SIDE = kafka || $used -le 2+$late ]] # under load Java has left a connection to Kafka by itself
}

misbehave() { "$WORK/login" misbehave "${AT[$SIDE.SESSIONS]}" "$1"; }

part_sessions() {
  local SIDE client
  for SIDE in kafka gregor; do
    start_relay
    for client in franz-go java confluent-kafka; do
      lane check "$client gets through a minute of short sessions with $SIDE" by PLAIN SASL_PLAINTEXT LISTENER=SESSIONS stays $client
    done
  done
  lane check "a session does not change its principal" same '2000 ms, then 58 Cannot change principals' misbehave principal
  lane check "a session does not change its mechanism" differs 'then EOF' 'then 58 .*re-authentication of mechanism' misbehave mechanism
  lane check "who does not authenticate again is cut at the next request" same '2000 ms, then EOF' misbehave late
}
