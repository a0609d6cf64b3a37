# Quotas, beside a real Kafka; sourced by run.

quota_brokers() {
  rm -rf "$WORK/quotas-gregor"
  go build -o "$WORK/quotas" ./quotas && start_gregor "$WORK/quotas-gregor" && new_real_kafka "$WORK/quotas-kafka" && real_kafka up || return 1
  "$GREGOR" topics create quotas -b "$BROKER" && "$GREGOR" topics create quotas -b "127.0.0.1:$REAL_PORT"
}

# Each client sends, at once, what its quota allows in 11 seconds.
limited() { "$GREGOR" quotas set "client-id:$1" producer_byte_rate=10000 -b "$BROKER"; }

librdkafka_is_throttled() {
  limited kcat && head -c 110000 /dev/zero | tr '\0' x | timeout 60 kcat -P -b "$BROKER" -t quotas -X client.id=kcat -v 2>&1 | grep 'throttled request for [1-9]'
}

java_is_throttled() {
  limited java && kafka org.apache.kafka.tools.ProducerPerformance --topic quotas --num-records 1 --record-size 110000 --throughput -1 --print-metrics \
    --producer-props "bootstrap.servers=$BROKER" client.id=java | grep -E 'produce-throttle-time-max.*: [1-9]'
}

same_quotas() { diff <("$GREGOR" quotas list -b "$BROKER") <("$GREGOR" quotas list -b "127.0.0.1:$REAL_PORT" | grep . || echo none); }

check "gregor and kafka start" quota_brokers
counted "$WORK/quotas" "$BROKER" "127.0.0.1:$REAL_PORT"
check "both describe the same quotas" same_quotas
stop "$KAFKA_PID" -KILL
check "librdkafka sees the throttle time" librdkafka_is_throttled
check "the metrics of Java's producer see the throttle time" java_is_throttled
stop "$GREGOR_PID"
