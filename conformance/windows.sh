# shellcheck shell=bash disable=SC2153 # LOG is set by lib.sh
# The Windows build under Wine: Go tests, and gregor.exe with Linux clients; sourced by run. The Go tests
# need LONG=1. Wine is not Windows: docs/install.md#macos-and-windows says what this suite cannot show.

windows_packages=(./vfs ./internal/support/winfs ./internal/support/neterr ./internal/storage/checkpoint ./internal/storage/segment ./internal/storage/commitlog . ./gregortest ./record ./segment)

in_wine() { WINEPREFIX=$WORK/wine WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe=' LC_ALL=C.UTF-8 "$@"; }

# Wine 8 lacks two functions that Go uses. ProcessPrng comes from a DLL that forwards to RtlGenRandom. os.RemoveAll
# fails instead of falling back to the older call for deletion, so an overlay selects that call in test binaries.
prepare_wine() {
  need wine x86_64-w64-mingw32-ld:binutils-mingw-w64-x86-64 || return 1
  local dir=$WORK/wine-support
  rm -rf "$WORK/wine" && mkdir -p "$dir" && in_wine wine wineboot --init || return 1
  printf 'LIBRARY bcryptprimitives\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >"$dir/prng.def"
  x86_64-w64-mingw32-as -o "$dir/empty.o" </dev/null &&
    x86_64-w64-mingw32-ld --shared -e 0 -o "$dir/bcryptprimitives.dll" "$dir/empty.o" "$dir/prng.def" &&
    cp -n "$dir/bcryptprimitives.dll" "$WORK/wine/drive_c/windows/system32/" || return 1
  printf 'package testing\n\nimport "internal/syscall/windows"\n\nfunc init() { windows.TestDeleteatFallback = true }\n' >"$dir/fallback.txt"
  printf '{"Replace": {"%s": "%s"}}\n' "$(go env GOROOT)/src/testing/wine.go" "$dir/fallback.txt" >"$dir/overlay.json"
  (cd .. && GOOS=windows GOARCH=amd64 CGO_ENABLED=0 go build -o "$WORK/wine/drive_c/gregor.exe" ./cmd/gregor)
}

test_in_wine() ( # PACKAGE
  cd .. && GOOS=windows GOARCH=amd64 CGO_ENABLED=0 LONG='' in_wine go test -count=1 -vet=off -timeout 20m -overlay "$WORK/wine-support/overlay.json" -exec wine "$1"
)

gregor_exe() { in_wine wine 'C:\gregor.exe' "$@"; }

# start_gregor_exe: on two log directories, one of which has a space and a letter outside ASCII.
start_gregor_exe() {
  BROKER=127.0.0.1:$(free_port)
  printf '%s\r\n' 'log.dirs=C:\\data\\a,C:/data/B üro' "listeners=PLAINTEXT://$BROKER" log.segment.delete.delay.ms=0 \
    group.initial.rebalance.delay.ms=0 >"$WORK/wine/drive_c/server.properties"
  WINEPREFIX=$WORK/wine WINEDEBUG=-all LC_ALL=C.UTF-8 wine 'C:\gregor.exe' serve --config 'C:\server.properties' >>"$LOG" 2>&1 &
  GREGOR_PID=$!
  PIDS+=("$GREGOR_PID")
  await 120 "$GREGOR" topics list -b "$BROKER"
}

has_numbers() { diff <(seq "$2") <(timeout 120 kcat -C -b "$BROKER" -t "$1" -e -q); } # TOPIC COUNT

serves_kcat() { gregor_exe topics create con.x -b "$BROKER" && seq 50000 | kcat -P -b "$BROKER" -t con.x && has_numbers con.x 50000; }

commands_work() {
  gregor_exe topics create lines -b "$BROKER" && printf '1\r\n2\r\n' | gregor_exe produce lines -b "$BROKER" &&
    diff <(seq 2) <(gregor_exe consume lines --from beginning --group g -n 2 -b "$BROKER") &&
    gregor_exe groups describe g -b "$BROKER" && gregor_exe cluster health -b "$BROKER" && gregor_exe check 'C:\data\a'
}

tools_work() {
  gregor_exe install-tools 'C:\bin' && in_wine wine cmd /c 'C:\bin\kafka-topics.bat' --bootstrap-server "$BROKER" --list | grep con.x &&
    cp "$WORK/wine/drive_c/gregor.exe" "$WORK/wine/drive_c/Kafka-Topics.EXE" &&
    in_wine wine 'C:\Kafka-Topics.EXE' --bootstrap-server "$BROKER" --list | grep con.x
}

rejects_other_case() { gregor_exe topics create LINES -b "$BROKER" 2>&1 | grep 'ignores case'; }

rejects_second_broker() { gregor_exe serve --data 'C:\data\a' --listen 127.0.0.1:0 2>&1 | grep 'in use by another broker'; }

moves_partition() {
  gregor_exe log-dirs move 1 con.x --to 'C:\data\B üro' -b "$BROKER" && gregor_exe log-dirs move 1 con.x --to 'C:\data\a' -b "$BROKER" &&
    await 60 test -d "$WORK/wine/drive_c/data/a/con.x-0" && has_numbers con.x 50000
}

no_directory() { ! compgen -G "$WORK/wine/drive_c/data/*/$1"; }

deletes_topic() {
  gregor_exe topics delete lines --yes -b "$BROKER" && await 60 no_directory 'lines-0*' && gregor_exe topics create LINES -b "$BROKER" &&
    seq 3 | kcat -P -b "$BROKER" -t LINES && has_numbers LINES 3
}

survives_kill() { stop "$GREGOR_PID" -KILL && start_gregor_exe && has_numbers con.x 50000; }

# Wine turns SIGINT into Ctrl-C.
stops_cleanly() { stop "$GREGOR_PID" -INT && [ -f "$WORK/wine/drive_c/data/a/.kafka_cleanshutdown" ]; }

check "Wine and gregor.exe are ready" prepare_wine
check "gregor.exe starts with drive letters in log.dirs" start_gregor_exe
check "kcat produces to and consumes from a topic with a reserved name" serves_kcat
check "gregor.exe produces, consumes and administers" commands_work
check "Kafka's tool names work as .bat and as .exe" tools_work
check "a topic that differs only in case is rejected" rejects_other_case
check "a second broker on the same directory is rejected" rejects_second_broker
check "an open partition moves between log directories" moves_partition
check "an open topic is deleted" deletes_topic
check "the records survive a kill" survives_kill
check "Ctrl-C stops the broker cleanly" stops_cleanly
if [ -n "${LONG:-}" ]; then
  for package in "${windows_packages[@]}"; do check "go test $package" test_in_wine "$package"; done
fi
in_wine wineserver --kill # only the server of this prefix
