// Package s3 implements objectstore.Store on S3 and compatible stores, with minio-go.
//
// minio-go signs the requests, parses the responses and obtains temporary credentials. Package httpstore adds retries
// and what long transfers need. This package adds the following:
//
//   - A response that is not S3's, such as a gateway's error page, counts as an outage (response.go).
//   - A failed request is signed again, with the region that the store names or with new credentials (retry.go).
//   - Every upload carries Content-MD5, and no newer checksum header, which some stores reject (put.go).
//
// It also chooses AWS's host names (endpoint.go), and resolves the roles and processes of profiles (profile.go).
// aws-sdk-go-v2/config could do the latter, but would add at least 2.7 MB to the stripped binary.
//
// Without a configured region, gregor starts with the endpoint's or with us-east-1, and moves to the one that the store
// names.
//
// An object counts as missing only after status 404 with S3's NoSuchKey document. It is reported as missing or corrupt
// only if the store is the cluster's tier, the listing agrees, and a second download has the same result.
//
// The package reads AWS's environment variables from the process. It contacts the metadata address of a container or
// an instance only if the configuration selects that source of credentials.
package s3
