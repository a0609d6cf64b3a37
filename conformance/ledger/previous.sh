# shellcheck shell=bash
# build_previous sets PREVIOUS to the binary of the previous release, which it builds from git unless PREVIOUS is set.

PREVIOUS_RELEASE=${PREVIOUS_RELEASE:-0.6}

# previous_commit prints the commit of PREVIOUS_RELEASE, which is a release without a tag or any revision of git.
previous_commit() {
  case $PREVIOUS_RELEASE in
    0.6) echo e630c084 ;;
    *) echo "$PREVIOUS_RELEASE" ;;
  esac
}

build_previous() {
  [ -z "${PREVIOUS:-}" ] || { test -x "$PREVIOUS"; return; }
  PREVIOUS=$WORK/gregor-$PREVIOUS_RELEASE
  [ ! -x "$PREVIOUS" ] || return 0
  git cat-file -e "$(previous_commit)" || { echo "this checkout lacks release $PREVIOUS_RELEASE; fetch the history, or set PREVIOUS to its binary"; return 1; }
  mkdir -p "$PREVIOUS.source" && git -C .. archive "$(previous_commit)" | tar -x -C "$PREVIOUS.source" &&
    CGO_ENABLED=0 go -C "$PREVIOUS.source" build -buildvcs=false -o "$PREVIOUS" ./cmd/gregor && rm -r "$PREVIOUS.source"
}
