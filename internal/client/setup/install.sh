#!/bin/sh
# Installs this folder for the service of gregor's deb or rpm, and starts the service. Run it as root on the folder's node.
# On a node that it has set up before, it replaces only the key and certificate, which the node loads within 30 seconds.
set -eu
cd "$(dirname "$0")"
etc=/etc/gregor

fail() {
  echo "install.sh: $1; nothing was changed" >&2
  exit 1
}

# put FILE replaces a file in one step, because a running node reads it.
put() {
  install -m 0640 -o root -g gregor "$1" "$etc/$1.new"
  mv "$etc/$1.new" "$etc/$1"
}

node_of() { sed -n 's/^node\.id=//p' "$1"; }

[ "$(id -u)" = 0 ] || fail "run it as root"
[ -d $etc/state ] || fail "gregor's deb or rpm is not installed on this machine"
node=$(node_of server.properties)

if [ -e $etc/node.pem ]; then
  cmp -s ca.crt $etc/ca.crt || fail "this machine belongs to a cluster with another certificate authority"
  installed=$(node_of $etc/server.properties)
  [ "$installed" = "$node" ] || fail "this folder is for node $node, but this machine is node $installed"
  put node.pem
  echo "node $node has the certificate of this folder"
  for file in server.properties backup.env; do
    [ ! -e $file ] || cmp -s $file $etc/$file || echo "$etc/$file differs from this folder's, and was kept; edit it there"
  done
else
  [ ! -e $etc/state/cluster ] || fail "gregor has run on this machine with another configuration"
  if [ -e backup.env ]; then
    folder=$(sed -n "s|^BACKUP_URL='\(/.*\)'\$|\1|p" backup.env)
    if [ -n "$folder" ] && [ ! -e "$folder" ]; then
      [ -d "$(dirname "$folder")" ] || fail "the parent of the backup folder $folder does not exist; mount it first"
      install -d -m 0700 -o gregor -g gregor "$folder"
    fi
    put backup.properties
    install -m 0600 backup.env $etc
  fi
  put ca.crt
  put server.properties
  put node.pem # last, because it marks the node as set up
  echo "node $node is set up"
fi

systemctl enable --quiet gregor
if [ -d /run/systemd/system ]; then
  systemctl start --no-block gregor # the first nodes of a cluster wait for each other
fi
