package s3

import (
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
)

// A client signs for one region.
type client struct {
	*minio.Core
	region string
}

func (s *Store) newClient(region string, transport http.RoundTripper) (*client, error) {
	o := &minio.Options{
		Creds: s.credentials, Secure: s.endpoint.Scheme == "https", Region: region, MaxRetries: 1,
		Transport: verifyingTransport{s.withHost(transport, region)}, BucketLookup: minio.BucketLookupPath,
	}
	if s.isVirtualHosted() {
		o.BucketLookup = minio.BucketLookupDNS
	}
	core, err := minio.NewCore(s.endpoint.Host, o)
	if err != nil {
		return nil, err
	}
	core.SetS3EnableDualstack(strings.Contains(s.endpoint.Host, "dualstack.")) // private networks often lack these names
	return &client{core, region}, nil
}
