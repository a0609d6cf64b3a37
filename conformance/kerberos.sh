# GSSAPI with MIT's KDC and the JDK; sourced by run.

# The packages are only unpacked: installing them would start a KDC for the whole machine.
unpack_kdc() {
  [ -f "$WORK/kdc/kdc.conf" ] && return
  mkdir -p "$WORK/kdc/partial" && apt-get update -qq &&
    apt-get install -y -qq --download-only --reinstall --no-install-recommends -o Dir::Cache::archives="$WORK/kdc" krb5-kdc krb5-admin-server || return 1
  for package in "$WORK"/kdc/*.deb; do dpkg -x "$package" "$WORK/kdc" || return 1; done
  printf '[dbmodules]\ndb_module_dir = %s\n' "$WORK"/kdc/usr/lib/*/krb5/plugins/kdb >"$WORK/kdc/kdc.conf"
}

# Without a KDC the test skips itself, which does not count here.
with_kdc() {
  PATH=$PATH:$WORK/kdc/usr/sbin LD_LIBRARY_PATH=$(echo "$WORK"/kdc/usr/lib/*-linux-*) KRB5_KDC_PROFILE=$WORK/kdc/kdc.conf \
    go -C .. test -count 1 -v -run TestGSSAPIWithPeers ./internal/security/sasl | tee -a "$LOG" | grep '^--- PASS'
}

check "a KDC is there" unpack_kdc
check "gregor and the JDK log in to each other with its tickets" with_kdc
