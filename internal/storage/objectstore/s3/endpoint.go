package s3

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

const (
	globalHost    = "s3.amazonaws.com"
	defaultRegion = "us-east-1"
)

// regionalHost matches the host of an AWS region. Its groups are the variant of the service and the region.
var regionalHost = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(s3(?:-fips)?(?:\.dualstack)?)[.-]([a-z]+(?:-[a-z]+)+-\d+)\.amazonaws\.(?:com|com\.cn|eu)$`)
})

// awsHost returns the host of an AWS service in a region. The start of a region's name determines its domain, so new regions
// need no entry.
func awsHost(service, region string) string {
	domains := map[string]string{
		"cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu",
		"us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov", "eu-isoe-": "cloud.adc-e.uk",
	}
	for start, domain := range domains {
		if strings.HasPrefix(region, start) {
			return service + "." + region + "." + domain
		}
	}
	return service + "." + region + ".amazonaws.com"
}

// regionOf returns the region that an endpoint names, or the default.
func regionOf(endpoint *url.URL) string {
	if match := regionalHost().FindStringSubmatch(endpoint.Hostname()); match != nil {
		return match[2]
	}
	if strings.HasPrefix(endpoint.Host, "s3-accelerate.") { // minio-go takes "accelerate" for a region
		return defaultRegion
	}
	return cmp.Or(s3utils.GetRegionFromURL(*endpoint), defaultRegion)
}

// hostFor returns the host and port for a bucket in a region. They are the endpoint's, unless that is AWS's global endpoint or
// belongs to another region, which would only redirect.
func hostFor(endpoint *url.URL, region string) string {
	host := endpoint.Hostname()
	switch match := regionalHost().FindStringSubmatch(host); {
	case host == globalHost, host == "s3-external-1.amazonaws.com":
		host = awsHost("s3", region)
	case match != nil && match[2] != region:
		host = awsHost(match[1], region)
	}
	port := endpoint.Port()
	if port == "" || endpoint.Scheme == "https" && port == "443" || endpoint.Scheme == "http" && port == "80" {
		return host
	}
	return net.JoinHostPort(host, port)
}

// isVirtualHosted reports whether the bucket is a part of the host name, and not of the path.
func (s *Store) isVirtualHosted() bool {
	if s.config.PathStyle != nil {
		return !*s.config.PathStyle
	}
	return s3utils.IsVirtualHostSupported(*s.endpoint, s.config.Bucket)
}

// withHost returns a transport that sends requests to the host of hostFor. minio-go replaces any AWS endpoint with an entry of
// its own table, which is us-east-1 for a region that it does not know, and it has no option against that. Directory buckets
// are left to minio-go, because their host depends on their zone.
func (s *Store) withHost(next http.RoundTripper, region string) http.RoundTripper {
	if !s3utils.IsAmazonEndpoint(*s.endpoint) || s3utils.IsS3ExpressBucket(s.config.Bucket) {
		return next
	}
	host := hostFor(s.endpoint, region)
	if s.isVirtualHosted() {
		host = s.config.Bucket + "." + host
	}
	return hostTransport{next, host, region, s.provider}
}

// A hostTransport sends every request to one host. It signs a request again if it changes the host.
type hostTransport struct {
	next         http.RoundTripper
	host, region string
	provider     *provider
}

// RoundTrip implements http.RoundTripper.
func (t hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != t.host {
		r = r.Clone(r.Context())
		r.Host, r.URL.Host = t.host, t.host
		r.Header.Del("Authorization")
		r.Header.Del("X-Amz-Security-Token")
		c := t.provider.current.Load() // minio-go has just obtained them; anonymous ones do not sign
		r = signer.SignV4(*r, c.AccessKeyID, c.SecretAccessKey, c.SessionToken, t.region)
	}
	return t.next.RoundTrip(r)
}

// stsEndpoint returns the URL of the Security Token Service for a region, which may be unknown.
func stsEndpoint(region string) string {
	if endpoint, _ := getenv("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"); endpoint != "" {
		return endpoint
	}
	if region == "" {
		return "https://sts.amazonaws.com"
	}
	return "https://" + awsHost("sts", region)
}
