#!/bin/bash
# The entry point of Bitnami's image: runs its arguments, or else the node. run.sh does its own setup.
exec "${@:-/opt/bitnami/scripts/kafka/run.sh}"
