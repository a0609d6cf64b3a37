# The variables and functions are shared with lib.sh, which shellcheck does not see.
# shellcheck shell=bash disable=SC2034,SC2153,SC2317,SC2329
# Backups of a loaded cluster; sourced by run. PARTS can name gregor, kafka, azure and streams, and KAFKA_NODES is the size of Kafka's cluster.

# shellcheck source=/dev/null
. ./tiered/store.sh

BACKUP=$WORK/backup
TIERED=$BACKUP

# shellcheck source=/dev/null
. ./backup/streams.sh

# bank_config DIR ID... writes DIR/ID.properties for the nodes of a cluster, and sets BROKER.
bank_config() {
  local dir=$1 id voters=() brokers=() ports
  shift
  read -ra ports < <(free_port 8)
  for id; do
    voters+=("$id@127.0.0.1:${ports[id + 4]}")
    brokers+=("127.0.0.1:${ports[id]}")
  done
  BROKER=$(IFS=, && echo "${brokers[*]}")
  for id; do
    printf '%s\n' process.roles=broker,controller "node.id=$id" "controller.quorum.voters=$(IFS=, && echo "${voters[*]}")" \
      "listeners=PLAINTEXT://127.0.0.1:${ports[id]},CONTROLLER://127.0.0.1:${ports[id + 4]}" controller.listener.names=CONTROLLER \
      "log.dirs=$dir/data/$id" {offsets.topic,transaction.state.log}.{num.partitions=2,"replication.factor=$#"} \
      transaction.state.log.min.isr=1 group.initial.rebalance.delay.ms=0 log.cleaner.backoff.ms=200 \
      log.cleaner.dedupe.buffer.size=4000000 log.initial.task.delay.ms=0 >"$dir/$id.properties"
  done
}

has_brokers() { [ "$(kcat -L -m 2 -b "$BROKER" | grep -c '^  broker ')" = "$1" ]; }

start_bank() { # gregor|kafka DIR ID...
  local id
  BANK_PIDS=()
  for id in "${@:3}"; do
    if [ "$1" = kafka ]; then
      [ -d "$2/data/$id" ] || format_storage "$2/$id.properties" || return 1
      start_kafka "$2/$id.properties"
    else
      "$GREGOR" serve --config "$2/$id.properties" >>"$LOG" 2>&1 &
      PIDS+=($!)
    fi
    BANK_PIDS+=($!)
  done
  await 300 has_brokers $(($# - 2))
}

erase_bank() { # DIR
  local pid
  for pid in "${BANK_PIDS[@]}"; do stop "$pid" -KILL; done
  rm -rf "$1"
}

open_bank() { # gregor|kafka ID...
  local dir=$BACKUP/source replicas=$(($# - 1))
  mkdir -p "$dir" && bank_config "$dir" "${@:2}" && start_bank "$1" "$dir" "${@:2}" &&
    "$GREGOR" topics create orders -b "$BROKER" -r "$replicas" && "$GREGOR" topics create ledger -b "$BROKER" -p 6 -r "$replicas" &&
    "$GREGOR" topics create balances -b "$BROKER" -p 2 -r "$replicas" -c cleanup.policy=compact -c segment.ms=500 \
      -c min.cleanable.dirty.ratio=0.01 -c delete.retention.ms=60000 &&
    seq 100000 | kcat -P -b "$BROKER" -t orders -X batch.num.messages=1000 || return 1
  "$BACKUP/bank" "$BROKER" transfer &
  PIDS+=($!)
  BANK_PIDS+=($!)
}

# is_busy COUNT: each teller has made that many transfers, and compaction has removed balances.
is_busy() {
  local teller
  for teller in old new; do
    [ "$(kcat -C -q -e -b "$BROKER" -t ledger -o beginning -X fetch.wait.max.ms=10 -c 100000 -f '%k\n' | grep -c "^$teller/")" -ge $((2 * $1)) ] || return 1
  done
  [ "$(kcat -C -q -b "$BROKER" -t balances -p 0 -o beginning -c 1 -f '%o')" -gt 0 ]
}

gregor_backup() { with_secret "$STORE_SECRET" "$GREGOR" backup "$@"; }

take_backups() { # ROUND URL...
  local url
  POLL=0.5 await 300 is_busy $((10 * $1)) || return 1
  for url in "${@:2}"; do gregor_backup create "$url" -b "$BROKER" || return 1; done
}

# restores URL ROUND gregor|kafka ID...: that broker serves balanced accounts from the backup, and the groups resume.
restores() {
  local dir=$BACKUP/restored data=$BACKUP/restored/data ids=("${@:4}") id status
  id=$(gregor_backup list "$1" | awk -v row="$(($2 + 1))" 'NR == row { print $1 }')
  [ ${#ids[@]} -gt 1 ] || data=$data/$4
  BANK_PIDS=()
  gregor_backup restore "$1" --backup "$id" --data "$data" --nodes "$(IFS=, && echo "${ids[*]}")" &&
    "$GREGOR" check "$dir/data/$4" && bank_config "$dir" "${ids[@]}" && start_bank "$3" "$dir" "${ids[@]}" &&
    timeout 200 "$BACKUP/bank" "$BROKER" audit $((10 * $2))
  status=$?
  erase_bank "$dir"
  return $status
}

prunes() { gregor_backup prune "$1" --keep 1 && gregor_backup verify "$1" && [ "$(gregor_backup list "$1" | wc -l)" = 2 ]; }

backup_part() { # gregor|kafka ID...
  local folder=$BACKUP/$1-$STORE-backups bucket round
  bucket=$(store_url "logs/$1")
  check "$1: a cluster of $(($# - 1)) runs transfers" open_bank "$@"
  for round in 1 2 3; do check "$1: backup $round to a folder and to $STORE" take_backups "$round" "$folder" "$bucket"; done
  erase_bank "$BACKUP/source"
  for round in 1 2 3; do
    check "$1: backup $round restores from the folder" restores "$folder" "$round" gregor 1
    check "$1: backup $round restores from $STORE" restores "$bucket" "$round" gregor 1
  done
  check "$1: Kafka opens a restored directory" restores "$folder" 3 kafka 1
  check "$1: a prune in $STORE keeps the last backup intact" prunes "$bucket"
  check "$1: it restores to three nodes" restores "$bucket" 1 gregor 1 2 3
}

prepare_bank() { go build -o "$BACKUP/bank" ./backup && new_store; }

choose_parts gregor kafka azure streams || return
rm -rf "$BACKUP" && mkdir -p "$BACKUP"
if has_part gregor || has_part kafka; then check "the bank is built, and SeaweedFS runs" prepare_bank; fi
if has_part gregor; then backup_part gregor 1 2 3; fi
if has_part kafka; then
  mapfile -t KAFKA_IDS < <(seq "${KAFKA_NODES:-3}")
  backup_part kafka "${KAFKA_IDS[@]}"
fi
stop "${STORE_PID:-}" -KILL
if has_part azure; then
  use_store Azurite
  check "the bank is built, and Azurite runs" prepare_bank
  backup_part gregor 1 2 3
  stop "${STORE_PID:-}" -KILL
fi
if has_part streams; then streams_part; fi
