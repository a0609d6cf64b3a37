#!/bin/bash
# scenarios.sh SCENARIO: installs gregor from /tmp/given as a user would, and prints "ok NAME" or "FAIL NAME" for each step.
set -uo pipefail
[ -n "${PRIVATE_ROOT:-}" ] || { echo "this script installs packages, so only private-root.sh may run it" >&2; exit 2; }
scenario=$1
config=/etc/gregor/server.properties
cluster_file=/etc/gregor/state/cluster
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

# exec_unit [OVERRIDE] does what systemd does with the unit's user, groups, variables and commands, and replaces its shell.
exec_unit() {
  local user command text
  text=$(cat $unit "$@" | sed -z 's/\\\n//g')
  values_of() { sed -n "s/^$1=//p" <<<"$text"; }
  user=$(values_of User | tail -n 1)
  while read -ra command; do "${command[@]}"; done < <(values_of ExecStartPre | sed "s/^-+//; s/\${USER}/$user/g")
  read -ra command < <(values_of ExecStart | tail -n 1 | sed 's/ \$[A-Z_]*//g')
  umask "$(values_of UMask)"
  exec setpriv --reuid "$user" --regid "$user" --groups "$(values_of SupplementaryGroups)" env "$(values_of Environment)" "${command[@]}"
}

unit_serves() { serves "$1" exec_unit; } # RECORDS

# is_rejected PATTERN COMMAND...: the startup fails with that message. A node that serves instead is stopped after a time.
is_rejected() {
  local pattern=$1 node status=0
  shift
  "$@" >rejected.log 2>&1 &
  node=$!
  timeout 60 tail --pid $node --sleep-interval 0.1 -f /dev/null || kill $node
  wait $node || status=$?
  cat rejected.log
  [ $status = 1 ]
  grep -q "startup rejected: .*$pattern" rejected.log
}

# new_disk NAME makes a file system that belongs to root. plug NAME POINT mounts it, and fstab has no entry for that.
new_disk() { mkdir -p "/tmp/disks/$1" && mount -t tmpfs -o mode=755 tmpfs "/tmp/disks/$1"; }
plug() { mkdir -p "$2" && mount --bind "/tmp/disks/$1" "$2"; }

use_directory() { sed -i "s|^log.dirs=.*|log.dirs=$1|" $config; }

# waits_for_disk NAME POINT DIR: a new service runs with its data in DIR, on a disk at POINT.
waits_for_disk() {
  local disk=$1 point=$2 dir=$3
  rm -f $cluster_file
  use_directory "$dir"
  install -d -o gregor "$dir" # so that nothing but the check keeps the node from using the mount point
  new_disk "$disk"
  plug "$disk" "$point"
  [ "$dir" = /var/lib/gregor ] || install -d -o gregor "$dir"
  unit_serves 1
  umount "$point"
  is_rejected "is not mounted at $point\. .*delete $cluster_file" exec_unit
  [ -z "$(ls -A "$dir")" ]
  plug "$disk" "$point"
  unit_serves 2
  umount "$point"
}

forms_new_cluster_on_request() {
  new_disk replacement
  plug replacement /data
  install -d -o gregor /data/kafka
  is_rejected "has run before.*delete $cluster_file" exec_unit
  rm $cluster_file
  unit_serves 1
}

first_startup_follows_fstab() {
  rm $cluster_file
  use_directory /listed/kafka
  install -d -o gregor /listed/kafka
  echo '/dev/absent /listed ext4 nofail 0 2' >>/etc/fstab
  is_rejected "is not mounted at /listed\. " exec_unit
}

# No dependency may tie the service to a mount, because systemd does not repeat a startup whose dependency has failed.
unit_is_retried() {
  SYSTEMD_LOG_LEVEL=debug systemd-analyze verify $unit >unit.dump 2>&1
  grep -q 'Wants: var-lib-gregor.mount' unit.dump
  [ "$(sed -n '/-> Unit gregor.service/,/-> Unit /p' unit.dump | grep -c 'RequiresMountsFor:')" = 0 ]
  grep -x Restart=on-failure $unit
  grep -x StartLimitIntervalSec=0 $unit
}

# upgrade_from_0_6 COMMAND... installs the package over a service without a cluster file.
upgrade_from_0_6() {
  rm -r "${cluster_file%/*}"
  "$@"
}

# protects_upgraded_service COMMAND...: the disk is missing at the first startup after the upgrade, or already during it.
protects_upgraded_service() {
  use_directory /upgraded/kafka
  install -d -o gregor /upgraded/kafka
  new_disk upgraded
  plug upgraded /upgraded
  install -d -o gregor /upgraded/kafka
  systemctl disable gregor
  upgrade_from_0_6 "$@"
  unit_serves 1 # it had never run

  upgrade_from_0_6 "$@"
  umount /upgraded
  is_rejected "is not mounted at /upgraded\. " exec_unit

  systemctl enable gregor
  upgrade_from_0_6 "$@"
  is_rejected "has run before" exec_unit
  plug upgraded /upgraded
  unit_serves 2
}

# exec_node ID runs one of three controllers as a service, with the setting in quorum.
exec_node() {
  exec gregor serve --cluster-file "$nodes/$1.cluster" --data "$nodes/$1/data" --node-id "$1" --set "$quorum" \
    --set process.roles=broker,controller --set controller.listener.names=CONTROLLER \
    --set "listeners=PLAINTEXT://127.0.0.$1:9092,CONTROLLER://127.0.0.$1:9093"
}

start_nodes() { for id; do exec_node "$id" & pids[id]=$!; done; }
stop_nodes() { for id; do kill "${pids[id]}" && wait "${pids[id]}" && unset "pids[id]"; done; }
cluster_is_healthy() { timeout 90 bash -c 'until gregor cluster health | grep "^healthy: 3 brokers, 3 voters"; do sleep 0.5; done'; }

# cluster_outlives_disks NAME SETTING
cluster_outlives_disks() {
  local quorum=$2 nodes=/tmp/$1 id
  pids=()
  trap 'kill -KILL "${pids[@]}" || true; wait' EXIT
  for id in 1 2 3; do mkdir -p "$nodes/$id" && mount -t tmpfs tmpfs "$nodes/$id"; done
  start_nodes 1 2 3
  cluster_is_healthy
  gregor topics create numbers --replication-factor 3
  echo 1 | gregor produce numbers

  stop_nodes 1
  umount "$nodes/1"
  is_rejected "is not mounted" exec_node 1
  mount -t tmpfs tmpfs "$nodes/1"
  start_nodes 1
  cluster_is_healthy
  [ -s "$nodes/1/data/numbers-0/00000000000000000000.log" ]

  stop_nodes 1 2 3
  rm -r "$nodes"/?/data
  for id in 1 2 3; do (exec_node $id >>"$nodes/log" 2>&1) & pids[id]=$!; done
  timeout 60 bash -c "until grep 'startup rejected: this service has run before' $nodes/log; do sleep 0.2; done"
  [ -z "$(find "$nodes" -name meta.properties)" ]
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
  local override=/etc/systemd/system/gregor.service.d/override.conf
  useradd --system --user-group kafka
  install -d -o kafka -g kafka /var/lib/kafka /etc/kafka "${override%/*}"
  printf '%s\n' node.id=7 process.roles=broker,controller log.dirs=/var/lib/kafka controller.listener.names=CONTROLLER \
    listeners=PLAINTEXT://127.0.0.2:19092,CONTROLLER://127.0.0.2:19093 controller.quorum.voters=7@127.0.0.2:19093 >/etc/kafka/server.properties
  # shellcheck disable=SC2016 # the backquotes are a Markdown fence
  dpkg-deb --fsys-tarfile given/old/*.deb | tar -xO ./usr/share/doc/gregor/docs/install.md | sed -n '/^```ini$/,/^```$/{/^```/!p}' >$override
  unit_verifies
  rm $cluster_file # the earlier steps have formed a cluster
  exec_unit $override &
  broker=$!
  trap 'kill "$broker"; wait "$broker"; rm -r /etc/systemd/system/gregor.service.d $cluster_file' EXIT
  gregor health --http 127.0.0.1:9644 --in-sync --wait --timeout 60s
  [ "$(stat -c %U /var/lib/kafka/meta.properties)" = kafka ]
  grep -x "$(grep ^cluster.id= /var/lib/kafka/meta.properties)" $cluster_file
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

# The address is not one of loopback, so that the node gets the listeners of a real machine.
init_sets_up_node() {
  ip address add 192.0.2.1/32 dev lo
  gregor init 192.0.2.1 --backup /var/backups/gregor
  sh gregor-cluster/node-192.0.2.1/install.sh
  systemctl is-enabled gregor
  unit_serves 1
}

# run_backup_unit runs the commands of gregor-backup.service as systemd would. The deb's service must be running.
run_backup_unit() (
  local file=/usr/lib/systemd/system/gregor-backup.service command
  set -a
  eval "$(sed -n 's/^Environment="\([A-Z_]*\)=\(.*\)"$/\1="\2"/p' $file)"
  # shellcheck source=/dev/null
  . "$(sed -n 's/^EnvironmentFile=//p' $file)"
  while read -r command; do
    setpriv --reuid gregor --regid gregor --clear-groups sh -c "$command" </dev/null
  done < <(sed -n 's/^ExecStart=//p' $file)
)

timer_takes_backups() {
  systemd-analyze verify /usr/lib/systemd/system/gregor-backup.{service,timer}
  grep '^Wants=.*gregor-backup.timer' $unit
  exec_unit &
  broker=$!
  trap 'kill "$broker"; wait "$broker"' EXIT
  gregor health --wait --timeout 60s
  run_backup_unit >backup.log 2>&1
  grep 'is complete' backup.log
  grep 'keeping 1 backup' backup.log
  [ "$(grep -c warning backup.log)" = 0 ]
}

renewal_keeps_edits() {
  edit_config
  gregor init --renew
  sh gregor-cluster/node-192.0.2.1/install.sh
  cmp gregor-cluster/node-192.0.2.1/node.pem /etc/gregor/node.pem
  grep -x 'num.partitions=1 ' $config
  unit_serves 2
}

# install_is_rejected FOLDER PATTERN
install_is_rejected() {
  local before status=0
  before=$(cat /etc/gregor/*.*)
  sh "$1/install.sh" 2>rejected.log || status=$?
  [ $status = 1 ]
  grep "$2" rejected.log
  [ "$(cat /etc/gregor/*.*)" = "$before" ]
}

wrong_folders_are_rejected() {
  gregor init --add 192.0.2.2
  install_is_rejected gregor-cluster/node-192.0.2.2 'this machine is node 1'
  gregor init 192.0.2.1 --dir other
  install_is_rejected other/node-192.0.2.1 'another certificate authority'
  rm /etc/gregor/node.pem
  install_is_rejected other/node-192.0.2.1 'has run on this machine'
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
  step "installs again" rpm_installs
  step "an upgrade protects a service of 0.6" protects_upgraded_service rpm_alone --upgrade --force given/new/*.rpm
  ;;
disks)
  step "the deb installs" deb_installs
  step "systemd repeats a startup that lacks its disk" unit_is_retried
  step "the service waits for a disk at its directory" waits_for_disk at /var/lib/gregor /var/lib/gregor
  step "the service waits for a disk above its directory" waits_for_disk above /var/lib /var/lib/gregor
  step "the service waits for the disk of a changed directory" waits_for_disk changed /data /data/kafka
  step "an empty disk gets a new cluster only on request" forms_new_cluster_on_request
  step "the first startup waits for a disk in fstab" first_startup_follows_fstab
  step "an upgrade protects a service of 0.6" protects_upgraded_service dpkg_quickly --force-confold --install given/new/*.deb
  step "static voters rejoin with a new disk, and form no new cluster" cluster_outlives_disks static \
    controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.2:9093,3@127.0.0.3:9093
  step "dynamic voters rejoin with a new disk, and form no new cluster" cluster_outlives_disks dynamic \
    controller.quorum.bootstrap.servers=127.0.0.1:9093,127.0.0.2:9093,127.0.0.3:9093
  ;;
init)
  step "the deb installs" deb_installs
  step "the folder of gregor init sets up the service" init_sets_up_node
  step "the timer's commands take a backup without a warning" timer_takes_backups
  step "a renewal replaces only the certificate" renewal_keeps_edits
  step "the folder of another node or cluster changes nothing" wrong_folders_are_rejected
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
