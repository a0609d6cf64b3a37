#!/bin/bash
# scenarios.sh SCENARIO: installs gregor from /tmp/given as a user would, and prints "ok NAME" or "FAIL NAME" for each step.
set -uo pipefail
[ -n "${PRIVATE_ROOT:-}" ] || { echo "this script installs packages, so only private-root.sh may run it" >&2; exit 2; }
scenario=$1
config=/etc/gregor/server.properties
unit=/usr/lib/systemd/system/gregor.service

# step NAME FUNCTION ARG...: the function stops at its first failing command. Its trace goes to standard error.
step() {
  local name=$1 status
  shift
  (set -ex; "$@") >&2 </dev/null
  status=$?
  if [ $status -eq 0 ]; then echo "ok   $scenario: $name"; else echo "FAIL $scenario: $name"; fi
}

# serves RECORDS COMMAND...: starts a broker, produces the last of the numbers 1 to RECORDS, and consumes all of them.
serves() {
  local records=$1
  shift
  "$@" &
  broker=$!
  trap 'kill "$broker"; wait "$broker"' EXIT
  gregor health --wait --timeout 60s
  [ "$records" -gt 1 ] || gregor topics create numbers
  echo "$records" | gregor produce numbers
  [ "$(gregor consume numbers --from beginning --to-end)" = "$(seq "$records")" ]
  trap - EXIT
  kill "$broker"
  wait "$broker"
}

# unit_serves RECORDS: the unit's command, as the unit's user.
unit_serves() {
  local user command
  user=$(sed -n 's/^User=//p' $unit)
  read -ra command < <(sed -n 's/ \$[A-Z_]*//g; s/^ExecStart=//p' $unit)
  serves "$1" setpriv --reuid "$user" --regid "$user" --init-groups "${command[@]}"
}

owners_are_set() {
  [ "$(stat -c '%U:%G %a' /usr/bin/gregor $config /var/lib/gregor)" = $'root:root 755\nroot:gregor 640\ngregor:gregor 750' ]
  [ "$(id -u gregor)" -lt 1000 ]
  [ -s /usr/share/gregor/alerts.yaml ]
  [ -s /usr/share/gregor/dashboard.json ]
}

# systemd-analyze exits with 0 for some mistakes, such as an unknown key.
unit_verifies() {
  local output
  output=$(systemd-analyze verify $unit 2>&1)
  [[ $output != *gregor* ]]
}

# takes_over_kafka follows "Take over a Kafka installation", with the lines of the manual in the package.
takes_over_kafka() {
  local override=/etc/systemd/system/gregor.service.d/override.conf command
  useradd --system --user-group kafka
  install -d -o kafka -g kafka /var/lib/kafka /etc/kafka "${override%/*}"
  printf '%s\n' node.id=7 process.roles=broker,controller log.dirs=/var/lib/kafka controller.listener.names=CONTROLLER \
    listeners=PLAINTEXT://127.0.0.2:19092,CONTROLLER://127.0.0.2:19093 controller.quorum.voters=7@127.0.0.2:19093 >/etc/kafka/server.properties
  # shellcheck disable=SC2016 # the backquotes are a Markdown fence
  dpkg-deb --fsys-tarfile given/old/*.deb | tar -xO ./usr/share/doc/gregor/docs/install.md | sed -n '/^```ini$/,/^```$/{/^```/!p}' >$override
  unit_verifies
  read -ra command < <(sed -z 's/\\\n//g' $override | sed -n 's/ \$[A-Z_]*//g; s/^ExecStart=\//\//p')
  setpriv --reuid "$(sed -n 's/^User=//p' $override)" --regid kafka --init-groups "${command[@]}" &
  broker=$!
  trap 'kill "$broker"; wait "$broker"; rm -r /etc/systemd/system/gregor.service.d' EXIT
  gregor health --http 127.0.0.1:9644 --in-sync --wait --timeout 60s
  [ "$(stat -c %U /var/lib/kafka/meta.properties)" = kafka ]
}

tools_are_outside_the_path() {
  /usr/lib/gregor/bin/kafka-storage.sh random-uuid
  /usr/lib/gregor/bin/kafka-storage random-uuid
  [ -z "$("$@" | sed -n '\|^/usr/bin/kafka|p')" ]
}

edit_config() { echo 'num.partitions=1 ' >>$config; }

# config_was_kept SUFFIX: the edited file is in place, and the new version's file is next to it.
config_was_kept() {
  grep -x 'num.partitions=1 ' $config
  grep -x '# a later version' "$config$1"
}

only_data_is_left() {
  local path
  for path in /usr/bin/gregor /usr/lib/gregor /usr/share/gregor /usr/share/doc/gregor $unit /etc/systemd/system/multi-user.target.wants/gregor.service; do
    [ ! -e "$path" ]
    [ ! -L "$path" ]
  done
  [ -s /var/lib/gregor/numbers-0/00000000000000000000.log ]
  [ "$(stat -c %U /var/lib/gregor)" = gregor ]
}

# dpkg_quickly omits the syncs, and the triggers of other packages.
dpkg_quickly() { dpkg --force-unsafe-io --no-triggers "$@"; }

deb_installs() {
  dpkg_quickly --install given/old/*.deb
  [ -z "$(dpkg --verify gregor)" ]
  owners_are_set
}

deb_upgrades() {
  systemctl enable gregor
  edit_config
  dpkg_quickly --refuse-downgrade --force-confold --install given/new/*.deb
  [ "$(dpkg-query --show gregor)" = $'gregor\t999.0.0~rc.1-1' ]
  config_was_kept .dpkg-dist
  systemctl is-enabled gregor
  unit_serves 2
}

deb_is_removed() {
  dpkg_quickly --remove gregor
  only_data_is_left
  [ -f $config ]
}

deb_is_purged() {
  dpkg_quickly --purge gregor
  only_data_is_left
  [ ! -e /etc/gregor ]
}

deb_is_reinstalled() {
  deb_installs
  unit_serves 3
}

# Debian's rpm database is empty, so it cannot satisfy the dependencies.
rpm_alone() { rpm --force-debian --nodeps "$@"; }

rpm_installs() {
  rpm --checksig given/old/*.rpm
  [ "$(rpm --query --queryformat '%{ARCH}' --package given/old/*.rpm)" = "$(uname -m)" ]
  rpm_alone --install given/old/*.rpm
  rpm --verify --nodeps gregor
  owners_are_set
}

rpm_upgrades() {
  systemctl enable gregor
  edit_config
  rpm_alone --upgrade given/new/*.rpm
  [ "$(rpm --query --queryformat '%{EVR}' gregor)" = '999.0.0~rc.1-1' ]
  config_was_kept .rpmnew
  systemctl is-enabled gregor
  unit_serves 2
}

rpm_is_erased() {
  rpm_alone --erase gregor
  only_data_is_left
  grep -x 'num.partitions=1 ' $config.rpmsave
}

archive_installs() {
  tar -xzf given/old/*.tar.gz
  install gregor_*/gregor /usr/bin/
  grep -q 'Apache License' gregor_*/LICENSE
  grep -q '^github.com/hashicorp/raft@v.*: LICENSE$' gregor_*/THIRD_PARTY_LICENSES
  bash -c '. gregor_*/completions/gregor.bash && complete -p gregor'
}

go_installed() {
  install given/gregor /usr/bin/
  [[ $(gregor version) = 'gregor v0.99.0 '* ]]
}

case $scenario in
deb)
  step "installs with its user and permissions" deb_installs
  step "systemd-analyze verify accepts the unit" unit_verifies
  step "Kafka's tool names work and are not in /usr/bin" tools_are_outside_the_path dpkg --listfiles gregor
  step "the unit's command serves a producer and a consumer" unit_serves 1
  step "the service takes over the user and the paths of Kafka" takes_over_kafka
  step "an upgrade keeps the edited configuration and the records" deb_upgrades
  step "removal keeps the data and the configuration" deb_is_removed
  step "a purge keeps the data" deb_is_purged
  step "a new installation serves the old records" deb_is_reinstalled
  ;;
rpm)
  step "installs with its user and permissions" rpm_installs
  step "Kafka's tool names work and are not in /usr/bin" tools_are_outside_the_path rpm --query --list gregor
  step "the unit's command serves a producer and a consumer" unit_serves 1
  step "an upgrade keeps the edited configuration and the records" rpm_upgrades
  step "removal keeps the data and the edited configuration" rpm_is_erased
  ;;
archive)
  step "has the binary, licenses and completions" archive_installs
  step "serves a producer and a consumer" serves 1 gregor serve
  ;;
go-install)
  step "the version is the tag" go_installed
  step "serves a producer and a consumer" serves 1 gregor serve
  ;;
*)
  echo "FAIL there is no scenario $scenario"
  ;;
esac
