# shellcheck shell=bash disable=SC2034,SC2153
# An object store with its files in the folder TIERED; sourced by the suites tiered and backup. A container of Azurite counts
# as a bucket.

# shellcheck source=/dev/null
. ./tiered/seaweedfs.sh
# shellcheck source=/dev/null
. ./tiered/azurite.sh

# use_store SeaweedFS|Azurite selects the store for the functions below, and sets these variables:
#   STORE_SECRET   the secret that the store accepts
#   CRASH_SIGNAL   ends the store at once, without losing what it has acknowledged
#   PART_SIZE_KEY  the key of Aiven's plugin for the size of an upload's parts
#   NO_BUCKET, WRONG_SECRET   patterns of gregor's errors at startup
use_store() {
  STORE=$1
  "use_${STORE,,}"
}

# new_store installs the store, and starts it with only the bucket "logs".
new_store() { rm -rf "$TIERED/store" && need curl && "install_${STORE,,}" && start_store; }

start_store() {
  mkdir -p "$TIERED/store" || return 1
  (cd "$TIERED/store" && "exec_${STORE,,}") >>"$TIERED/store.log" 2>&1 &
  STORE_PID=$!
  PIDS+=($!)
  await 120 store_works || { tail "$TIERED/store.log" && return 1; }
}

store_works() {
  make_bucket logs # fails if the bucket exists
  store_request logs/ready -X PUT -d ready
}

store_url() { "${STORE,,}_url" "${1:-logs}"; } # [BUCKET], with the prefix prod
store_request() { "${STORE,,}_request" "$@"; } # PATH [CURL_FLAGS...]
make_bucket() { "${STORE,,}_make_bucket" "$1"; }
list_bucket() { "${STORE,,}_list" "$1" "${2:-}"; } # BUCKET [PREFIX] prints XML with the elements Key and ETag
has_three_parts() { "${STORE,,}_has_three_parts" "$1"; } # BUCKET/KEY

# with_secret SECRET COMMAND... gives static credentials to a command, so that it asks no other source.
with_secret() {
  AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=$1 AWS_SESSION_TOKEN='' AZURE_STORAGE_KEY=$1 "${@:2}"
}

use_store SeaweedFS
