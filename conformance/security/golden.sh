# The directory of the real Kafka, with all that other parts have left in it, goes to gregor and back. alice is of format --add-scram.

# enrol NAME: a user with a password, rights and a quota, and a token of that name.
enrol() {
  acls --add --allow-principal "User:$1" --allow-host 127.0.0.0/8 --producer --topic alice &&
    configs --user "$1" --alter --add-config "SCRAM-SHA-512=[iterations=5000,password=of-$1]" &&
    configs --user "$1" --alter --add-config producer_byte_rate=123456 && new_token "$1" --renewer-principal "User:$1" && soon is_enrolled "$1"
}

is_enrolled() { by SCRAM-SHA-512 SASL_SSL "LOGIN=$1" "PASSWORD=of-$1" knock && TOKEN=$1 by token SASL_SSL knock; }

dismiss() {
  acls --remove --force --allow-principal "User:$1" --allow-host 127.0.0.0/8 --producer --topic alice &&
    configs --user "$1" --alter --delete-config SCRAM-SHA-512 && configs --user "$1" --alter --delete-config producer_byte_rate &&
    TOKEN=$1 with_hmac as_alice DelegationTokenCommand --expire --expiry-time-period -1 && soon is_dismissed "$1"
}

is_dismissed() {
  { by SCRAM-SHA-512 SASL_SSL "LOGIN=$1" "PASSWORD=of-$1" knock; TOKEN=$1 by token SASL_SSL knock; } 2>&1 | grep -c SASL_AUTHENTICATION_FAILED | grep -x 2 &&
    ! inventory | grep "$1"
}

# inventory: with ids, HMACs and times.
inventory() {
  local type
  {
    listed
    for type in users clients ips; do sorted configs --describe --entity-type $type; done
    tokens --describe --owner-principal User:alice
    presented
  } | sort
}

hand_over() { # gregor|kafka
  inventory >"$SEC/inventory" && [ "$(grep -c carol "$SEC/inventory")" = 6 ] && stop "${SIDE_PID[kafka]}" && "$GREGOR" check "$SEC/kafka" &&
    launch kafka "$1" && serves && inventory | diff "$SEC/inventory" -
}

# At its start Kafka 4.4 loses all users of a mechanism if the first in its hash table is a removed one (ScramDelta.apply), whoever has
# written the log. So david comes behind alice there, and bob of the part tools has got a password again.
part_golden() {
  local SIDE=kafka failed=$FAILED
  step "kafka writes ACLs, users, quotas and tokens" eval 'enrol carol && enrol david'
  step "gregor finds the same in kafka's directory" hand_over gregor
  step "gregor logs in kafka's users and tokens" eval 'is_enrolled carol && is_enrolled david && by SCRAM-SHA-256 SASL_SSL knock'
  step "gregor renews, adds and removes" eval \
    'TOKEN=carol with_hmac as_alice DelegationTokenCommand --renew --renew-time-period 3600000 && enrol erin && dismiss david'
  step "kafka finds the same in gregor's directory" hand_over kafka
  step "kafka logs in those whom gregor has left" eval 'is_enrolled carol && is_enrolled erin && is_dismissed david'
}
