#!/bin/bash
# The default command of Bitnami's image. Arguments such as --override KEY=VALUE go to "gregor serve".
[[ ! -d /docker-entrypoint-initdb.d ]] || /opt/bitnami/scripts/kafka/setup.sh || exit
exec /usr/bin/gregor serve --env "$@"
