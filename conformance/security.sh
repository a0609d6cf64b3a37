# TLS, SASL, ACLs and tokens beside a real Kafka; sourced by run. PARTS chooses among the parts, which are in the folder security.

for part in security/*.sh; do . "./$part"; done

choose_parts matrix cluster sessions logins tools golden || return

security() {
  local failed=$FAILED
  check "certificates, an OAuth server, clients and tools are there" eval 'prepare_security && install_clients'
  step "kafka and gregor start on the same server.properties" both start_side
  [ "$FAILED" = "$failed" ] || return
  has_part matrix && lane timeout 600 "$WORK/matrix" "${AT[kafka.SASL_PLAINTEXT]}" "${AT[gregor.SASL_PLAINTEXT]}" # first: it takes all ACLs away
  has_part cluster && part_cluster
  join_lanes
  check "a user of --add-scram gets rights and a token" both welcome_alice
  has_part sessions && part_sessions
  has_part tools && lane part_tools
  has_part logins && part_logins
  join_lanes
  has_part logins && check "a new key of the JWKS is taken, and the old one no more" keys_rotate
  has_part golden && part_golden
}

security
stop_all
