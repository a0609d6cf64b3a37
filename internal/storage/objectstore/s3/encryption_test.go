package s3

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// demandEncryption gives the bucket a policy that denies new objects without these signed headers. Like S3, the server
// rejects the headers on all other requests.
func (s *server) demandEncryption(algorithm, keyID string) {
	const header = "x-amz-server-side-encryption"
	s.inject(func(w http.ResponseWriter, r *http.Request) bool {
		creates := r.Method == http.MethodPut && !r.URL.Query().Has("uploadId") || r.Method == http.MethodPost && r.URL.Query().Has("uploads")
		matches := r.Header.Get(header) == algorithm && r.Header.Get(header+"-aws-kms-key-id") == keyID
		switch {
		case creates && (!matches || !strings.Contains(r.Header.Get("Authorization"), header)):
			respond(403, "AccessDenied")(w, r)
		case !creates && r.Header.Get(header) != "":
			respond(400, "InvalidArgument")(w, r)
		default:
			return false
		}
		return true
	})
}

func TestServerSideEncryption(t *testing.T) {
	const arn = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd-12ab"
	run(t, func(s *server) {
		s.config.PartSize = 1000
		plain := s.open()
		f := func(parameters, algorithm, keyID string) {
			tier, err := config.ParseTierURL("s3://logs?" + parameters)
			s.must(err)
			s.config.Encryption, s.config.KMSKeyID = tier.S3.Encryption, tier.S3.KMSKeyID
			s.demandEncryption(algorithm, keyID)
			for _, text := range []string{"", numbers(1000), numbers(2500)} {
				if storetest.Write(s.Context(), plain, "a", text) == nil {
					s.Errorf("%s: the bucket accepts %d bytes without the header", parameters, len(text))
				}
				s.wantRead(s.with(text), 0, -1, text)
			}
			s.wantRequests("PUT partNumber", 3)
		}
		f("sse=AES256", "AES256", "")
		f("sse=aws:kms", "aws:kms", "")
		f("sse=aws:kms&sse-kms-key-id="+arn, "aws:kms", arn)
		f("sse=aws:kms:dsse&sse-kms-key-id=alias/logs", "aws:kms:dsse", "alias/logs")

		s.fail(1, "PUT", respond(400, "KMS.NotFoundException"))
		if e, _ := errors.AsType[*httpstore.Error](storetest.Write(s.Context(), s.open(), "a", "")); e == nil || e.Key != config.TierKey {
			s.Errorf("got %#v, want an error that blames the URL", e)
		}
	})
}
