package s3

import (
	"context"
	"fmt"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
)

func newTransport(c config.S3, env httpstore.Env) (*httpstore.Transport, error) {
	t := httpstore.NewTransport(env, isCompletion)
	t.HTTP.TLSClientConfig.InsecureSkipVerify = c.SkipCertificateCheck
	file, key := c.CAFile, config.TierKey
	if file == "" {
		file, key = getenv("AWS_CA_BUNDLE")
	}
	if file != "" {
		if err := t.TrustOnly(env, file); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	return t, nil
}

// isCompletion reports whether a request is CompleteMultipartUpload.
func isCompletion(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
}

// A boundTransport gives its context to every request.
type boundTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

func (t boundTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(r.WithContext(t.ctx))
}
