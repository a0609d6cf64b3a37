# TLS, SASL, ACLs and tokens beside a real Kafka; sourced by run. PARTS chooses among the parts, which are in the folder security.

for part in security/*.sh; do . "./$part"; done

wanted() { [[ " ${PARTS:-matrix cluster sessions logins tools golden} " = *" $1 "* ]]; }

security() {
  local failed=$FAILED
  check "certificates, an OAuth server, clients and tools are there" eval 'prepare_security && install_clients'
  step "kafka and gregor start on the same server.properties" both start_side
  [ "$FAILED" = "$failed" ] || return
  wanted matrix && lane timeout 600 "$WORK/matrix" "${AT[kafka.SASL_PLAINTEXT]}" "${AT[gregor.SASL_PLAINTEXT]}" # first: it takes all ACLs away
  wanted cluster && part_cluster
  join_lanes
  check "a user of --add-scram gets rights and a token" both welcome_alice
  wanted sessions && part_sessions
  wanted tools && lane part_tools
  wanted logins && part_logins
  join_lanes
  wanted logins && check "a new key of the JWKS is taken, and the old one no more" keys_rotate
  wanted golden && part_golden
}

security
stop_all
