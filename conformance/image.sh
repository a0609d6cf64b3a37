# shellcheck shell=bash
# The container image under runc; sourced by run. LONG=1 adds a second build and the image for arm64 under QEMU.

image_program() {
  need runc skopeo ip:iproute2 && go build -o "$WORK/image" ./image || return 1
  [ -z "${LONG:-}" ] || need qemu-aarch64-static:qemu-user-static
}

check "the checks of the image build" image_program
# The limit includes a build: the program compiles gregor as a release does, unless the binary is stripped already.
LIMIT=1800 counted "$WORK/image" "$GREGOR"
