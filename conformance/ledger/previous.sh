# shellcheck shell=bash
# build_previous sets PREVIOUS to the binary of the previous release, which it builds from git unless PREVIOUS is set.

PREVIOUS_COMMIT=${PREVIOUS_COMMIT:-0bcc617a}

build_previous() {
  [ -z "${PREVIOUS:-}" ] || { test -x "$PREVIOUS"; return; }
  PREVIOUS=$WORK/gregor-$PREVIOUS_COMMIT
  [ ! -x "$PREVIOUS" ] || return 0
  git cat-file -e "$PREVIOUS_COMMIT" || { echo "this checkout lacks commit $PREVIOUS_COMMIT; fetch the history, or set PREVIOUS to its binary"; return 1; }
  mkdir -p "$PREVIOUS.source" && git -C .. archive "$PREVIOUS_COMMIT" | tar -x -C "$PREVIOUS.source" &&
    CGO_ENABLED=0 go -C "$PREVIOUS.source" build -buildvcs=false -o "$PREVIOUS" ./cmd/gregor && rm -r "$PREVIOUS.source"
}
