# shellcheck shell=bash
# Power losses of gregor and of a real Kafka on ext4 and XFS; sourced by run. powerloss/doc.go describes a cell of the matrix.
# PARTS narrows the matrix, LONG=1 runs all of it, CUTS is the number of cuts in each cell, and SEED changes their times.

POWERLOSS=$WORK/powerloss

choose_parts gregor kafka single one-of-three all-three default interval ext4 xfs || return

# chosen_or_all VALUE... prints the values of one dimension that PARTS names, or all of them if it names none.
chosen_or_all() {
  local value chosen=()
  for value; do if has_part "$value"; then chosen+=("$value"); fi; done
  echo "${chosen[*]:-$*}"
}

powerloss_cells() {
  local broker cut mode filesystem
  if [ -z "${LONG:-}${PARTS:-}" ]; then
    echo gregor/{single/default/ext4,all-three/default/xfs,all-three/interval/ext4}
    return
  fi
  for broker in $(chosen_or_all kafka gregor); do
    for cut in $(chosen_or_all single one-of-three all-three); do
      for mode in $(chosen_or_all default interval); do
        [ "$broker/$mode" != kafka/interval ] || continue # Kafka ignores that key unless another one is set too
        for filesystem in $(chosen_or_all ext4 xfs); do echo "$broker/$cut/$mode/$filesystem"; done
      done
    done
  done
}

build_powerloss() {
  need mkfs.ext4:e2fsprogs mkfs.xfs:xfsprogs ip:iproute2 && { python3 -m pip -V || install_package python3-pip; } &&
    rm -rf "$POWERLOSS" && mkdir -p "$POWERLOSS/classes" && go build -o "$POWERLOSS/driver" ./powerloss &&
    python3 -m pip install -q --no-compile --target "$POWERLOSS/python" confluent-kafka==2.16.2 &&
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$JARS/*" -d "$POWERLOSS/classes" java/powerloss/Clients.java
}

# The namespaces end with the driver, however it ends. The kernel then kills its processes, unmounts its file systems and
# frees their loop devices.
run_powerloss() {
  local cells cuts=${CUTS:-4}
  read -rd '' -a cells < <(powerloss_cells)
  PYTHONPATH=$POWERLOSS/python LIMIT=$((${#cells[@]} * (900 + 60 * cuts))) counted \
    setpriv --pdeathsig KILL unshare --mount --net --pid --mount-proc --kill-child \
    "$POWERLOSS/driver" -gregor "$GREGOR" -dir "$POWERLOSS/cells" -seed "${SEED:-1}" -cuts "$cuts" -cells "${cells[*]}" \
    java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:-PrintWarnings -Xverify:none \
    -XX:SharedArchiveFile="$JARS/classes.jsa" -Xlog:disable "${LOG4J[@]}" -cp "$JARS/*:$POWERLOSS/classes"
}

failed_before_powerloss=$FAILED
check "the clients are built" build_powerloss
[ "$FAILED" -gt "$failed_before_powerloss" ] || run_powerloss
