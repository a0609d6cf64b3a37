#!/bin/sh
# postinst of the deb and %post of the rpm. It never starts or restarts the service. A first startup with the default
# configuration would create a single-node cluster, and the nodes of a cluster must be restarted one at a time.
set -e
root=${DPKG_ROOT:-}

case $1 in
configure | [0-9]*) ;;
*) exit 0 ;;
esac

owner=gregor:gregor
[ -z "$root" ] || owner=$(grep '^gregor:' "$root/etc/passwd" | cut -d: -f3,4)

data=$root/var/lib/gregor
if [ ! -e "$data" ] && [ ! -L "$data" ]; then
  mkdir -p "$data"
  chmod 0750 "$data"
  chown "$owner" "$data"
fi

# first_value KEY FILE prints the first item of the key's last value.
first_value() { sed -n "s/^[[:space:]]*$1[[:space:]]*[=:][[:space:]]*\([^,[:space:]]*\).*/\1/p" "$2" 2>/dev/null | tail -n 1; }

# mount_point DIR compares devices, as gregor does.
mount_point() {
  point=$(realpath "$1")
  while [ "$point" != / ] && [ "$(stat -c %d "$point")" = "$(stat -c %d "$point/..")" ]; do point=$(dirname "$point"); done
  echo "$point"
}

# is_customized reports whether the service may get its directories from somewhere else than its configuration file.
is_customized() {
  grep -qs '^[[:space:]]*ExecStart=' "$root"/etc/systemd/system/gregor.service "$root"/etc/systemd/system/gregor.service.d/*.conf ||
    grep -qsE '^[^#]*(--data|--config|log\.dir|[="[:space:]]-[cd])' "$root/etc/default/gregor"
}

is_in_use() {
  [ -L "$root/etc/systemd/system/multi-user.target.wants/gregor.service" ] ||
    { [ -z "$root" ] && [ -d /run/systemd/system ] && systemctl --quiet is-active gregor.service; }
}

# describe_earlier_service prints the cluster file of a service that has run without one, and fails if there was none.
# The first startup of the new version may be the boot at which the disk is missing, so it cannot be left to that.
describe_earlier_service() {
  for key in metadata.log.dir log.dirs log.dir; do
    dir=$(first_value $key "$root/etc/gregor/server.properties")
    [ -z "$dir" ] || break
  done
  if [ ! -f "$root$dir/meta.properties" ]; then
    [ -n "$is_upgrade" ] && is_in_use
  elif ! is_customized; then
    grep '^cluster\.id=' "$root$dir/meta.properties" || true
    [ -n "$root" ] || echo "mount.point=$(mount_point "$dir")"
  fi
}

# dpkg passes the previous version, and rpm the number of installed versions.
is_upgrade=${2:-}
[ "$1" = configure ] || [ "$1" = 1 ] || is_upgrade=yes

state=$root/etc/gregor/state
if [ ! -d "$state" ]; then
  mkdir -p "$state"
  chown "$owner" "$state"
  chmod 2770 "$state"
  if earlier=$(describe_earlier_service); then
    printf '%s\n' '# Written by the package. Delete this file only to let the service form or join another cluster.' "$earlier" >"$state/cluster"
    chmod 0640 "$state/cluster"
  fi
fi

if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  case $(systemctl is-active gregor.service || true) in
  active | activating)
    echo 'gregor: the previous version is still running. Run "systemctl restart gregor", on one node at a time.'
    ;;
  *)
    echo 'gregor: review /etc/gregor/server.properties, then run "systemctl enable --now gregor".'
    ;;
  esac
fi
