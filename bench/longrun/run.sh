#!/bin/bash
# bench/longrun/run.sh [FLAG...] builds the release archive and the previous release, installs the clients, and runs
# bench/longrun with the flags. ARCHIVE names an archive and PREVIOUS a binary to use instead of building them. WORK is the
# folder for the builds and the clients. The exit status is that of bench/longrun, or 2 if the preparation fails.
set -uo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
export WORK=${WORK:-$root/conformance/.work} KAFKA=${KAFKA:-4.4.0}
# shellcheck source=conformance/ledger/previous.sh
. "$root/conformance/ledger/previous.sh"
own=$WORK/longrun-tools

build_archive() {
  [ -z "${ARCHIVE:-}" ] || return 0
  make -C "$root" release RELEASE_FLAGS="-targets linux/$(go env GOHOSTARCH) -only archive -out $own/dist" &&
    ARCHIVE=$(echo "$own"/dist/*.tar.gz)
}

fetch_streams() {
  mvn -q -B -f "$root/conformance/java/groups/pom.xml" -Dkafka.version="$KAFKA" dependency:copy-dependencies \
    -DoutputDirectory="$own/streams-$KAFKA" -DincludeArtifactIds=kafka-streams,rocksdbjni
}

prepare() {
  mkdir -p "$own" && pushd "$root/conformance" && build_previous && popd && build_archive && "$root/bench/kafka.sh" &&
    fetch_streams && python3 -m venv "$own/venv" && "$own/venv/bin/pip" install -q --disable-pip-version-check confluent-kafka==2.16.2 &&
    go -C "$root/bench" build -o "$own/longrun" ./longrun
}

prepare >&2 || exit 2
# With only these jars, Java starts much sooner.
CLASSPATH=$(printf %s: "$WORK/java-$KAFKA"/{kafka-clients,jackson-{core,databind,annotations},slf4j-api,log4j,lz4-java,snappy-java}-*.jar)
# The mount namespace frees the nodes' disks, however the program ends.
CLASSPATH="$CLASSPATH$own/streams-$KAFKA/*" LOG4J_CONFIGURATION_FILE=$root/bench/longrun/clients/log4j2.properties \
  exec unshare --mount "$own/longrun" -archive "$ARCHIVE" -previous "$PREVIOUS" -python "$own/venv/bin/python" "$@"
