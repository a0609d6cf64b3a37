# shellcheck shell=bash
# The programs of java/backup, for the suites backup, standby and retention.

build_applications() { # DIR
  mkdir -p "$1/tmp" &&
    mvn -q -B -f java/groups/pom.xml -Dkafka.version="$KAFKA" dependency:copy-dependencies \
      -DoutputDirectory="$1/classes" -DincludeArtifactIds=kafka-streams,rocksdbjni &&
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$JARS/*:$1/classes/*" -d "$1/classes" java/backup/*.java
}

run_applications() { # DIR CLASS [ARGS...]; $! is the process
  coproc APPLICATIONS {
    exec java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${LOG4J[@]}" -Djava.io.tmpdir="$1/tmp" \
      -cp "$JARS/*:$1/classes/*:$1/classes" "${@:2}" 2>>"${LOG:?}"
  }
  PIDS+=($!)
}

# applications COMMAND... sends a command to the running program, and succeeds if its response is "ok".
applications() {
  local response
  echo "$*" >&"${APPLICATIONS[1]:-}" && read -r -t 900 response <&"${APPLICATIONS[0]}" && echo "$response" && [ "$response" = ok ]
}
