package s3

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// openAsAWS returns a store whose HTTPS requests reach the in-memory server too, in plain text. It resolves no name.
func (s *server) openAsAWS() *Store {
	store := s.open()
	t := store.transport.HTTP
	t.Proxy, t.DialTLSContext = nil, t.DialContext
	return store
}

// wantSignature signs the request as the server has received it, and compares the signatures.
func (s *server) wantSignature(r *http.Request, region string) {
	s.Helper()
	got := r.Header.Get("Authorization")
	again := http.Request{Method: r.Method, URL: &url.URL{Host: r.Host, Path: r.URL.Path}, Header: http.Header{}}
	for name := range strings.SplitSeq(regexp.MustCompile("SignedHeaders=([^,]*)").FindStringSubmatch(got)[1], ";") {
		if name != "host" {
			again.Header.Set(name, r.Header.Get(name))
		}
	}
	if want := signer.SignV4(again, "static-id", "static-secret", "", region).Header.Get("Authorization"); got != want {
		s.Errorf("%s: got %s, want %s", r.Host, got, want)
	}
}

func TestHostNames(t *testing.T) {
	run(t, func(s *server) {
		f := func(endpoint, region, want, wantRegion string) {
			s.Helper()
			s.config.Endpoint, s.config.Region = endpoint, region
			s.fail(1, "", page(204, ""))
			s.must(s.openAsAWS().Delete(s.Context(), "a"))
			r := s.seen("")[0]
			if got := r.Host + r.URL.Path; got != want {
				s.Errorf("got %s, want %s", got, want)
			}
			s.wantSignature(r, wantRegion)
		}
		f("", "", "logs.s3.us-east-1.amazonaws.com/a", "us-east-1")
		f("", "cn-north-1", "logs.s3.cn-north-1.amazonaws.com.cn/a", "cn-north-1")
		f("", "eusc-de-east-1", "logs.s3.eusc-de-east-1.amazonaws.eu/a", "eusc-de-east-1")
		f("", "eu-future-9", "logs.s3.eu-future-9.amazonaws.com/a", "eu-future-9")
		f("https://s3.amazonaws.com", "eu-west-1", "logs.s3.eu-west-1.amazonaws.com/a", "eu-west-1")
		f("https://s3.dualstack.eu-west-1.amazonaws.com", "", "logs.s3.dualstack.eu-west-1.amazonaws.com/a", "eu-west-1")
		f("https://s3.dualstack.us-east-1.amazonaws.com:443", "eu-west-1", "logs.s3.dualstack.eu-west-1.amazonaws.com/a", "eu-west-1")
		f("https://s3.eu-future-9.amazonaws.com:8443", "", "logs.s3.eu-future-9.amazonaws.com:8443/a", "eu-future-9")
		f("https://s3-fips.us-east-2.amazonaws.com", "", "logs.s3-fips.us-east-2.amazonaws.com/a", "us-east-2")
		f("https://s3-accelerate.amazonaws.com", "eu-west-1", "logs.s3-accelerate.amazonaws.com/a", "eu-west-1")
		f("https://s3.eusc-de-east-1.amazonaws.eu", "", "s3.eusc-de-east-1.amazonaws.eu/logs/a", "eusc-de-east-1")
		f("https://s3.eu-west-1.store.example", "auto", "s3.eu-west-1.store.example/logs/a", "auto")
		s.config.Bucket = "my.logs"
		f("", "eu-future-9", "s3.eu-future-9.amazonaws.com/my.logs/a", "eu-future-9")
		s.config.Bucket, s.config.PathStyle = "logs", new(true)
		f("", "eusc-de-east-1", "s3.eusc-de-east-1.amazonaws.eu/logs/a", "eusc-de-east-1")
	})
}
