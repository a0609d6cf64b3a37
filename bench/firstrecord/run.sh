#!/bin/bash
# bench/firstrecord/run.sh GREGOR [ROUNDS] measures the time from asking for a broker in pytest to the first acknowledged
# record, for the wheel of the static binary GREGOR and for Apache Kafka in turn. KAFKA and WORK are those of ../kafka.sh.
set -euo pipefail
gregor=$(realpath "${1:?usage: $0 GREGOR [ROUNDS]}")
root=$(cd "$(dirname "$0")/../.." && pwd)
own=$(mktemp -d)
trap 'rm -rf "$own"' EXIT

"$root/bench/kafka.sh"
go -C "$root/tools/release" run . -binary "$gregor" -only wheel -out "$own/dist"
python3 -m venv "$own/venv"
"$own/venv/bin/pip" install -q --no-compile --disable-pip-version-check "$own"/dist/*.whl -r "$root/examples/python/requirements.txt"
GREGOR_BINARY='' ROUNDS=${2:-5} "$own/venv/bin/python" -B -m pytest -qsx -p no:cacheprovider --basetemp "$own/data" "$root/bench/firstrecord"
