# shellcheck shell=bash
# The schema registry with other projects' serializers, and its Avro results against Apache Avro's; sourced by run.

REGISTRY_DRIVERS=$WORK/registry-drivers

# install_registry_driver LANGUAGE installs the pinned libraries, unless the driver's files are those of the last run.
install_registry_driver() (
  local from=$PWD/registry/testdata/drivers/$1 to=$REGISTRY_DRIVERS/$1 sum
  sum=$(find "$from" -type f -exec cksum {} + | sort)
  [ "$sum" != "$(cat "$to/.complete" 2>/dev/null)" ] || exit 0
  rm -rf "$to" && mkdir -p "$REGISTRY_DRIVERS" && cp -r "$from" "$to" && cd "$to" || exit 1
  case $1 in
    java) mvn -q -B dependency:copy-dependencies -DoutputDirectory=lib && javac -J-XX:TieredStopAtLevel=1 -proc:none -cp 'lib/*' ./*.java ;;
    go)
      # The serializers import the package kafka for one type, and that package needs cgo.
      local module=vendor/github.com/confluentinc/confluent-kafka-go/v2
      go mod vendor && rm -r "$module/kafka" && mv kafka "$module/" && CGO_ENABLED=0 go build -buildvcs=false -trimpath -o driver .
      ;;
    python) python3 -m pip install -q --no-compile --no-deps --target lib -r requirements.txt ;;
    node) npm ci --ignore-scripts --no-audit --no-fund ;;
  esac && echo "$sum" >.complete
)

install_registry_drivers() { # LANGUAGE...
  local language pid pids=() result=0
  need npm && { python3 -m pip -V || install_package python3-pip; } || return 1
  for language; do
    install_registry_driver "$language" &
    pids+=($!)
  done
  go build -o "$WORK/registry" ./registry || result=1
  for pid in "${pids[@]}"; do wait "$pid" || result=1; done
  return "$result"
}

start_registry() {
  REGISTRY_ADDRESS=127.0.0.1:$(free_port)
  rm -rf "$WORK/registry-data" && start_gregor "$WORK/registry-data" --registry "$REGISTRY_ADDRESS"
}

# librdkafka_reports_rejection produces a value without a schema ID.
librdkafka_reports_rejection() {
  "$GREGOR" topics create unframed -b "$BROKER" &&
    "$GREGOR" configs set topic:unframed confluent.value.schema.validation=true -b "$BROKER" && await 60 kcat_is_rejected
}
kcat_is_rejected() { echo 'plain text' | timeout 60 kcat -P -b "$BROKER" -t unframed 2>&1 | grep 'Broker failed to validate record'; }

choose_parts avro clients protobuf || return
registry_languages=(java)
if has_part clients || has_part protobuf; then registry_languages+=(go python node); fi
check "the drivers for ${registry_languages[*]} install" install_registry_drivers "${registry_languages[@]}"
if has_part avro; then
  counted "$WORK/registry" -drivers "$REGISTRY_DRIVERS" -seed "${AVRO_SEED:-1}" -pairs "${AVRO_PAIRS:-5000}" avro
fi
if has_part clients; then
  check "gregor starts with a registry" start_registry
  LIMIT=600 counted "$WORK/registry" -drivers "$REGISTRY_DRIVERS" -gregor "$GREGOR" -broker "$BROKER" -registry "http://$REGISTRY_ADDRESS" clients
  check "librdkafka reports that a value without a schema ID is rejected" librdkafka_reports_rejection
  stop "$GREGOR_PID"
fi
if has_part protobuf; then
  check "protoc installs" from_conda_forge 'libprotobuf>=6' # Debian's accepts texts that later versions reject
  check "gregor starts with an empty registry" start_registry
  proto_files=${PROTO_FILES:-24}
  LIMIT=$((300 + 10 * proto_files)) counted "$WORK/registry" -drivers "$REGISTRY_DRIVERS" -gregor "$GREGOR" -broker "$BROKER" \
    -registry "http://$REGISTRY_ADDRESS" -seed "${PROTO_SEED:-1}" -files "$proto_files" protobuf
  stop "$GREGOR_PID"
fi
