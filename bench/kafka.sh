#!/bin/bash
# bench/kafka.sh CONFIG runs one Apache Kafka node in the foreground, with the JVM options of Kafka's own start script.
# It formats a new log directory first. Without CONFIG it only fetches Kafka's jars from Maven Central.
# KAFKA selects the version, and WORK the folder for the jars.
set -euo pipefail
conformance=$(cd "$(dirname "$0")/../conformance" && pwd)
version=${KAFKA:-4.4.0}
jars=${WORK:-$conformance/.work}/java-$version
if [ ! -f "$jars/.complete" ]; then
  mvn -q -B -f "$conformance/java/pom.xml" -Dkafka.version="$version" dependency:copy-dependencies \
    -DoutputDirectory="$jars" -DincludeScope=runtime >&2
  touch "$jars/.complete"
fi
[ $# -gt 0 ] || exit 0

classes="$jars/*"
if grep -q '^remote.log.storage.manager.class.name=.*LocalTieredStorage' "$1"; then
  fixtures=$jars/fixtures/kafka-storage-$version-test-fixtures.jar
  [ -f "$fixtures" ] || mvn -q -B -f "$conformance/java/pom.xml" -Dkafka.version="$version" dependency:copy \
    -Dartifact="org.apache.kafka:kafka-storage:$version:jar:test-fixtures" -DoutputDirectory="$jars/fixtures" >&2
  classes+=":$fixtures"
fi
java=(java -Dlog4j2.configurationFile="$conformance/java/log4j2.xml" -cp "$classes")
if [ ! -f "$(sed -n 's/^log.dirs=//p' "$1")/meta.properties" ]; then
  "${java[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c "$1" >/dev/null
fi
# The JVM takes over this process ID, so that the caller can measure and kill it.
exec "${java[@]}" -Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
  -XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 kafka.Kafka "$1"
