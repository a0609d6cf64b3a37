# shellcheck shell=bash
# The dashboard and the alert rules, with a real Prometheus that scrapes real clusters; sourced by run.
# monitoring/main.go describes the parts "dashboard" and "outages".

# unpack_prometheus does not install Debian's package, because that would start a server on all interfaces.
unpack_prometheus() {
  [ -x "$WORK/prometheus/usr/bin/promtool" ] ||
    (cd "$WORK" && apt-get update -qq && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb prometheus) || return 1
  PATH=$WORK/prometheus/usr/bin:$PATH
}

choose_parts rules dashboard outages || return
check "Prometheus is available" eval 'need ip:iproute2 && unpack_prometheus'
if has_part rules; then
  check "promtool accepts the alert rules" promtool check rules --lint=all --lint-fatal ../deploy/monitoring/alerts.yaml
  check "the unit tests of the alert rules pass" promtool test rules ../deploy/monitoring/alerts.test.yaml
fi
if has_part dashboard || has_part outages; then
  check "the monitoring checks build" go build -o "$WORK/monitoring" ./monitoring
  LIMIT=${LONG:+2400} counted unshare --map-root-user --mount --net \
    "$WORK/monitoring" "$GREGOR" ../deploy/monitoring "$WORK/monitoring-data" "${CHOSEN_PARTS[@]}"
fi
