#!/bin/sh
# prerm of the deb and %preun of the rpm. Stops and disables the service when the package is removed, but not when it is
# upgraded.
set -e
root=${DPKG_ROOT:-}

case $1 in
remove | 0) ;;
*) exit 0 ;;
esac

if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl stop gregor-backup.timer gregor-backup.service gregor.service || true
fi
if command -v systemctl >/dev/null; then
  systemctl ${root:+"--root=$root"} --no-reload --quiet disable gregor-backup.timer gregor.service || true
fi
