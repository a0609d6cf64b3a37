# shellcheck shell=bash disable=SC2034,SC2153
# Azurite, Microsoft's emulator of Azure Blob Storage, for store.sh.

AZURITE_VERSION=3.38.0
AZURITE_ACCOUNT=devstoreaccount1

# The secret is the published key of Azurite's account. Azurite saves its list of blobs only every few seconds and at shutdown.
use_azurite() {
  STORE_SECRET=Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==
  CRASH_SIGNAL=-TERM PART_SIZE_KEY=azure.upload.block.size
  NO_BUCKET='gregor.tier: .*ContainerNotFound' WRONG_SECRET='AZURE_STORAGE_KEY: .*Auth[a-z]*Fail'
}

install_azurite() {
  AZURITE=$WORK/azurite-$AZURITE_VERSION/node_modules/.bin/azurite-blob AZURITE_PORT=$(free_port)
  need node:nodejs npm openssl xxd && AZURITE_SAS=$(azurite_sas) || return 1
  [ -x "$AZURITE" ] || npm install --silent --ignore-scripts --prefix "$WORK/azurite-$AZURITE_VERSION" "azurite@$AZURITE_VERSION"
}

# The SDK names a later version of the API than Azurite knows.
exec_azurite() { exec "$AZURITE" --blobHost 127.0.0.1 --blobPort "$AZURITE_PORT" --location . --disableTelemetry --silent --skipApiVersionCheck; }

# azurite_sas prints a shared access signature for the account, because curl cannot sign with Azure's keys.
azurite_sas() {
  local permissions=rwdlc expiry=2099-01-01 version=2019-12-12 key signature
  key=$(base64 -d <<<"$STORE_SECRET" | xxd -p -c 256)
  signature=$(printf '%s\n' "$AZURITE_ACCOUNT" $permissions b sco '' $expiry '' '' $version |
    openssl dgst -sha256 -mac HMAC -macopt "hexkey:$key" -binary | base64 | sed 's/+/%2B/g; s,/,%2F,g; s/=/%3D/g')
  echo "sv=$version&ss=b&srt=sco&sp=$permissions&se=$expiry&sig=$signature"
}

azurite_url() { echo "azure://$AZURITE_ACCOUNT/$1/prod?endpoint=http://127.0.0.1:$AZURITE_PORT/$AZURITE_ACCOUNT"; }

azurite_request() {
  local separator='?'
  [[ $1 != *\?* ]] || separator='&'
  curl -fsS -m 10 --noproxy '*' -H 'x-ms-blob-type: BlockBlob' "${@:2}" "http://127.0.0.1:$AZURITE_PORT/$AZURITE_ACCOUNT/$1$separator$AZURITE_SAS"
}

azurite_make_bucket() { azurite_request "$1?restype=container" -X PUT -d ''; }

azurite_list() {
  local listing
  listing=$(azurite_request "$1?restype=container&comp=list&prefix=$2") && sed 's/<Name>/<Key>/g; s/<Etag>/<ETag>/g' <<<"$listing"
}

azurite_has_three_parts() { [ "$(azurite_request "$1?comp=blocklist" | grep -o '<Block>' | wc -l)" = 3 ]; }
