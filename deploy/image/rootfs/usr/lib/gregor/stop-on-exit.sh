# shellcheck shell=bash
# Sourced by bash-config. A start script that is process 1 ignores SIGTERM, so the container engine kills the node after
# its timeout. With an EXIT trap, bash handles the signal even while it waits for a command.

# gregor_stop_on_exit shuts down the node and waits for it, because the exit of process 1 would kill it.
gregor_stop_on_exit() {
  local process
  set +eu
  for process in /proc/[0-9]*; do
    [[ $process/exe -ef /usr/bin/gregor ]] || continue
    kill "${process#/proc/}"
    while [[ $process/exe -ef /usr/bin/gregor ]]; do sleep 0.02; done
  done
}

if [[ $BASHPID == 1 && $(trap) != *EXIT* ]]; then trap gregor_stop_on_exit EXIT; fi
