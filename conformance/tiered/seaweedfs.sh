# shellcheck shell=bash disable=SC2034,SC2153
# SeaweedFS, for store.sh.

use_seaweedfs() {
  STORE_SECRET=conformance-secret CRASH_SIGNAL=-KILL PART_SIZE_KEY=s3.multipart.upload.part.size
  NO_BUCKET='gregor.tier: .*NoSuchBucket' WRONG_SECRET='AWS_ACCESS_KEY_ID: .*SignatureDoesNotMatch'
}

install_seaweedfs() { read -ra S3_PORTS < <(free_port 8) && from_conda_forge seaweedfs; }

# exec_seaweedfs runs on the loopback interface and without telemetry, neither of which is its default.
exec_seaweedfs() {
  local p=("${S3_PORTS[@]}")
  AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=$STORE_SECRET exec weed server -dir="$TIERED/store" -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.peers=none -master.port="${p[1]}" -master.port.grpc="${p[2]}" -volume.port="${p[3]}" \
    -volume.port.grpc="${p[4]}" -filer.port="${p[5]}" -filer.port.grpc="${p[6]}" -s3 -s3.port="${p[0]}" -s3.port.grpc="${p[7]}" \
    -s3.port.iceberg=0 -master.volumeSizeLimitMB=256 -volume.max=100 -volume.preStopSeconds=0 -volume.minFreeSpace=10MiB \
    -filer.localSocket=f.sock -s3.localSocket=s.sock
}

seaweedfs_url() { echo "s3://$1/prod?endpoint=http://127.0.0.1:${S3_PORTS[0]}&region=us-east-1"; }

seaweedfs_request() {
  curl -fsS -m 10 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "test:$STORE_SECRET" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    "${@:2}" "http://127.0.0.1:${S3_PORTS[0]}/$1"
}

seaweedfs_make_bucket() { seaweedfs_request "$1" -X PUT; }
seaweedfs_list() { seaweedfs_request "$1?list-type=2${2:+&prefix=${2//\//%2F}}"; }
seaweedfs_has_three_parts() { seaweedfs_request "$1" -o /dev/null -D - | grep -i '^etag: .*-3'; }
