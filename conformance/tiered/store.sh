# shellcheck shell=bash disable=SC2034,SC2153
# SeaweedFS, with its files in the folder TIERED; sourced by the suites tiered and backup.

S3_SECRET=conformance-secret

s3_request() { # PATH [CURL_FLAGS...]
  curl -fsS -m 10 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "test:$S3_SECRET" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    "${@:2}" "http://127.0.0.1:${S3_PORTS[0]}/$1"
}

# start_store runs SeaweedFS on the loopback interface and without telemetry, neither of which is its default.
start_store() {
  local dir=$TIERED/store p=("${S3_PORTS[@]}")
  mkdir -p "$dir" || return 1
  (cd "$dir" && AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=$S3_SECRET exec weed server -dir="$dir" -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.peers=none -master.port="${p[1]}" -master.port.grpc="${p[2]}" -volume.port="${p[3]}" \
    -volume.port.grpc="${p[4]}" -filer.port="${p[5]}" -filer.port.grpc="${p[6]}" -s3 -s3.port="${p[0]}" -s3.port.grpc="${p[7]}" \
    -s3.port.iceberg=0 -master.volumeSizeLimitMB=256 -volume.max=100 -volume.preStopSeconds=0 -volume.minFreeSpace=10MiB \
    -filer.localSocket=f.sock -s3.localSocket=s.sock) >>"$dir.log" 2>&1 &
  STORE_PID=$!
  PIDS+=($!)
  await 120 store_works || { tail "$dir.log" && return 1; }
}

# new_store installs SeaweedFS, and starts it without objects.
new_store() {
  read -ra S3_PORTS < <(free_port 8)
  rm -rf "$TIERED/store" && need curl && from_conda_forge seaweedfs && start_store
}

store_works() {
  s3_request logs -X PUT # fails if the bucket exists
  s3_request logs/ready -X PUT -d ready
}

s3_url() { echo "s3://${1:-logs}/prod?endpoint=http://127.0.0.1:${S3_PORTS[0]}&region=us-east-1"; }

with_secret() { AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=$1 AWS_SESSION_TOKEN='' "${@:2}"; }
