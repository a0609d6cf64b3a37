# shellcheck shell=bash
# The part "streams" of backup.sh: the applications of java/backup run during slow backups, and resume on each restore.

STREAMS=$BACKUP/streams

# shellcheck source=/dev/null
. ./backup/applications.sh

lacks_first_record() { # TOPIC
  [ "$(timeout 20 kcat -C -q -b "$BROKER" -t "$1" -p 0 -o beginning -c 1 -X isolation.level=read_uncommitted -f '%o')" -gt 0 ]
}

start_applications() {
  local dir=$STREAMS/source topic
  mkdir -p "$dir" && bank_config "$dir" 1 && start_bank gregor "$dir" 1 && "$GREGOR" topics create ballast -b "$BROKER" -p 8 || return 1
  for topic in orders counted invoices; do "$GREGOR" topics create "$topic" -b "$BROKER" -p 3 || return 1; done
  applications start "$BROKER" || return 1
  for topic in counter-counts-{repartition,changelog}; do POLL=0.5 await 300 lacks_first_record "$topic" || return 1; done
}

# back_up_slowly takes 8 seconds for the ballast, whose name sorts first. The Streams application purges every 5 seconds.
back_up_slowly() {
  head -c 6M /dev/urandom | base64 -w 10000 | kcat -P -b "$BROKER" -t ballast -X sticky.partitioning.linger.ms=0 &&
    "$GREGOR" backup create "$STREAMS/backups" -b "$BROKER" --throttle 1MiB --timeout 5m
}

# plan_restores SEED COUNT saves the arguments of resumes for each backup, and for COUNT times between the first and the last.
plan_restores() {
  "$GREGOR" backup list "$STREAMS/backups" -o jsonl | python3 -c '
import datetime, json, random, sys

backups = [json.loads(line) for line in sys.stdin]
for backup in backups:
    print("exactly-once", backup["time"], "--backup=" + backup["id"])
first, last = (datetime.datetime.fromisoformat(backups[i]["time"]) for i in (0, -1))
random.seed(sys.argv[1])
for _ in range(int(sys.argv[2])):
    time = (first + (last - first) * random.random()).isoformat()
    print("at-least-once", time, "--time=" + time)
' "$@" >"$STREAMS/restores"
}

resumes() { # exactly-once|at-least-once TIME FLAG
  local dir=$STREAMS/restored status
  # shellcheck disable=SC2034 # erase_bank reads it
  BANK_PIDS=()
  "$GREGOR" backup restore "$STREAMS/backups" "$3" --data "$dir/data/1" && bank_config "$dir" 1 && start_bank gregor "$dir" 1 &&
    applications "$1" "$BROKER" "$2"
  status=$?
  erase_bank "$dir"
  return $status
}

streams_part() {
  local failed=${FAILED:?} seed=${SEED:-$RANDOM} count=2 pid round guarantee time flag
  [ -z "${LONG:-}" ] || count=20
  check "streams: the applications are built" build_applications "$STREAMS"
  [ "$FAILED" = "$failed" ] || return
  run_applications "$STREAMS" Applications
  pid=$!
  check "streams: the repartition topic is purged, and the changelog is compacted" start_applications
  for round in 1 2 3; do check "streams: slow backup $round is complete" back_up_slowly; done
  check "streams: the applications have run throughout" applications stop
  erase_bank "$STREAMS/source"
  check "streams: SEED=$seed chooses $count times" plan_restores "$seed" "$count"
  while read -r guarantee time flag; do
    check "streams: each order is counted ${guarantee//-/ } after a restore with $flag" resumes "$guarantee" "$time" "$flag"
  done <"$STREAMS/restores"
  stop "$pid" -KILL
}
