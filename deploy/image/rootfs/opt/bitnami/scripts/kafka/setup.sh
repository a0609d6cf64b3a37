#!/bin/bash
# Checks the variables, and writes the resulting configuration for scripts that read it or add to it. A mounted
# server.properties stays as it is. Variables take precedence over the file. Then runs the user's init scripts.
set -eu

file=/opt/bitnami/kafka/config/server.properties
settings=$(/usr/bin/gregor serve --env --print-config)
if [[ -w ${file%/*} && ! -e $file && ! -e ${KAFKA_MOUNTED_CONF_DIR:-/bitnami/kafka/config}/server.properties ]]; then
  printf '%s\n' "$settings" >"$file"
fi

# Init scripts run once for each volume. The marker has Bitnami's name, so that they do not run again on its volumes.
marker=/bitnami/kafka/.user_scripts_initialized
[[ -d /docker-entrypoint-initdb.d && ! -e $marker ]] || exit 0
ran=false
for script in /docker-entrypoint-initdb.d/*; do
  if [[ $script != *.sh ]]; then
    [[ ! -e $script ]] || echo "$0: ignoring $script, because its name does not end in .sh" >&2
    continue
  fi
  echo "$0: running $script" >&2
  interpreter=()
  [[ -x $script ]] || interpreter=(bash -e)
  "${interpreter[@]}" "$script" || { echo "$0: $script has failed with exit code $?, so the node does not start" >&2; exit 1; }
  ran=true
done
! $ran || touch "$marker" || echo "$0: the init scripts will run again at the next startup" >&2
