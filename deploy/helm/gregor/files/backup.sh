#!/bin/bash
# backup.sh URL KEEP FLAG... takes a backup. If that is complete and KEEP is not empty, it then prunes with the flags in KEEP.
set -euo pipefail
key=()
[ ! -d /etc/gregor/backup ] || key=(--key /etc/gregor/backup/key.pem)
bash /etc/gregor/config/pod.sh write_credentials

# run passes on the signal that process 1 gets, so that an interrupted backup records its progress.
run() {
  gregor backup "$@" "${key[@]}" &
  trap 'kill $! && wait $! || true; exit 143' TERM INT
  wait $!
}

run create "$1" "${@:3}"
read -ra keep <<<"$2"
[ -z "$2" ] || run prune "$1" "${keep[@]}"
