#!/bin/bash
# backup.sh URL KEEP FLAG... takes a backup. If KEEP is not empty, it then prunes with the flags in KEEP.
# A partial backup fails the script only after the prune, because the store would otherwise fill up while the cause lasts.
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

status=0 report=/run/gregor/backup-report
run create "$1" "${@:3}" >"$report" || status=$?
cat "$report"
# After a failure, the URL may even hold the backups of another cluster.
[ $status = 0 ] || grep -qE '^backup [^ ]+ is partial:|"state": ?"partial"' "$report" || exit $status
read -ra keep <<<"$2"
if [ -n "$2" ] && [ $status = 0 ]; then
  run prune "$1" "${keep[@]}"
elif [ -n "$2" ]; then
  run prune "$1" "${keep[@]}" || true # another exit code would cause a retry, whose backup does not report a loss again
fi
exit $status
