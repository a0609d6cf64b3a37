# shellcheck shell=bash
# gregor repair fixes one fault in each of several partitions, and a real Kafka serves the result.

REPAIR_FAULTS='flip zeros truncated missing last index'
REPAIR_DATA=$WORK/repair/data

repair_read() { # TOPIC [ISOLATION]
  timeout 60 kcat -q -b "127.0.0.1:$REAL_PORT" -C -t "$1" -e -X "isolation.level=${2:-read_uncommitted}" -f '%o %s\n'
}

# Each fault has two topics, and the copy has only the second. The topic txn has two transactions of one producer.
repair_write() {
  local topic broker value topics=()
  new_real_kafka "$WORK/repair" log.retention.ms=-1 transaction.state.log.num.partitions=1 && gregor_in_place || return 1
  broker=127.0.0.1:$REAL_PORT
  for topic in $REPAIR_FAULTS; do topics+=("$topic" "$topic-copied"); done
  "$GREGOR" topics create "${topics[@]}" txn --partitions 1 --config segment.bytes=1048576 -b "$broker" || return 1
  for topic in "${topics[@]}"; do
    seq -f '%01000g' 2500 | kcat -b "$broker" -P -t "$topic" -X batch.num.messages=20 -X enable.idempotence=true &&
      repair_read "$topic" >"$REAL_DIR/$topic.before" || return 1
  done
  for value in undecided committed; do echo "$value" | kcat -b "$broker" -P -t txn -X transactional.id=repair || return 1; done
  stop "$GREGOR_PID"
  mkdir "$REAL_DIR/copy" && cp -R "$REPAIR_DATA"/*-copied-0 "$REAL_DIR/copy"
}

repair_break() {
  python3 - "$REPAIR_DATA" <<'END'
import pathlib, sys

for partition in pathlib.Path(sys.argv[1]).glob("[a-z]*-0"):
    fault, logs = partition.name.split("-")[0], sorted(partition.glob("*.log"))
    log = logs[-1 if fault in ("last", "txn") else 1]
    data = bytearray(log.read_bytes())
    if fault == "flip":
        data[len(data) // 2] ^= 4
    elif fault == "zeros":
        data[8192:65536] = bytes(65536 - 8192)
    elif fault in ("truncated", "last"):
        del data[len(data) // 2:]
    elif fault == "txn":
        marker = 12 + int.from_bytes(data[8:12], "big")
        data[marker + 20:marker + 70] = bytes(50)
    elif fault == "index":
        log.with_suffix(".index").write_bytes(b"\x7f" * 64)
    log.write_bytes(data)
    if fault == "missing":
        for file in partition.glob(log.stem + ".*"):
            file.unlink()
END
}

repair_run() {
  "$GREGOR" repair "$REPAIR_DATA" --from "$REAL_DIR/copy" --end-transactions --execute -o json >"$REAL_DIR/report.json"
  [ $? -eq 1 ] && python3 - "$REAL_DIR" <<'END'
import json, pathlib, sys

folder = pathlib.Path(sys.argv[1])
report = json.loads((folder / "report.json").read_text())
print(report)
assert not report["unresolved"]
assert sorted(r["topic"] for r in report["lost"]) == ["flip", "last", "missing", "truncated", "txn", "zeros"]
limits = {"flip": 20, "zeros": 100, "truncated": 600, "last": 600, "missing": 1100}
for before in folder.glob("*.before"):
    lost = {o for r in report["lost"] if r["topic"] == before.stem for o in range(r["first"], r["last"] + 1)}
    lines = before.read_text().splitlines(keepends=True)
    assert len(lines) == 2500 and len(lost) <= limits.get(before.stem, 0), before
    before.with_suffix(".want").write_text("".join(line for line in lines if int(line.split()[0]) not in lost))
END
}

# A new record shows that no offset is reused, and lets the consumer get past a loss at the end of the log.
repair_serves() { # OFFSET of that record
  local want topic
  real_kafka up || return 1
  for want in "$REAL_DIR"/*.want; do
    topic=$(basename "$want" .want)
    echo new | kcat -b "127.0.0.1:$REAL_PORT" -P -t "$topic" && echo "$1 new" >>"$want" && repair_read "$topic" | cmp - "$want" || return 1
  done
  [ "$(repair_read txn read_committed)" = "2 committed" ] && real_kafka down
}

repair_recovers() {
  rm "$REPAIR_DATA/.kafka_cleanshutdown" "$REPAIR_DATA/recovery-point-offset-checkpoint" && repair_serves 2501
}

check "gregor writes the partitions" repair_write
check "faults are injected" repair_break
check "gregor repair loses only corrupt batches, and none that the copy has" repair_run
check "a real Kafka serves every other record, and reuses no offset" repair_serves 2500
check "a real Kafka recovers all segments, and truncates none" repair_recovers
stop_all
