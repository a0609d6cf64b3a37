#!/bin/sh
# postrm of the deb and %postun of the rpm. Even a purge keeps the data, and the user that owns it.
set -e
root=${DPKG_ROOT:-}

case $1 in
remove | purge | 0) ;;
*) exit 0 ;;
esac

# The cluster file goes with the configuration, which only the removal of a deb keeps.
if [ "$1" != remove ]; then
  rm -rf "$root/etc/gregor/state"
fi
if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
if [ -n "$(ls -A "$root/var/lib/gregor/" 2>/dev/null)" ]; then
  echo 'gregor: the data in /var/lib/gregor and the user gregor were kept.'
fi
