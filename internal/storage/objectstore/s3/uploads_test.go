package s3

import (
	"errors"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// SeaweedFS lists uploads without their Initiated time.
func TestAbortUploadOfUnknownAge(t *testing.T) {
	run(t, func(s *server) {
		store := s.open()
		for _, key := range []string{"p/abandoned", "p/running"} {
			_, err := store.client.Load().NewMultipartUpload(s.Context(), "logs", key, minio.PutObjectOptions{})
			s.must(err)
		}
		s.fail(1000, "GET", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) {
			w.Write(regexp.MustCompile("<Initiated>[^<]*</Initiated>").ReplaceAll(body, nil))
		}))
		for want, prefix := range []string{"p/", "p/abandoned"} {
			if n, err := store.AbortUploads(s.Context(), prefix, time.Now().Add(-time.Minute)); n != want || err != nil {
				s.Errorf("%s: aborted %d uploads, want %d: %v", prefix, n, want, err)
			}
		}
	})
}

func TestListingOfUploadsIsDenied(t *testing.T) {
	run(t, func(s *server) {
		for code, want := range map[string]bool{"AccessDenied": true, "SignatureDoesNotMatch": false} {
			s.fail(1, "GET", respond(403, code))
			if _, err := s.open().AbortUploads(s.Context(), "p/", time.Now()); err == nil || errors.Is(err, objectstore.ErrDenied) != want {
				s.Errorf("%s: got %v", code, err)
			}
		}
	})
}
