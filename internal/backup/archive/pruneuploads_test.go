package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// An unlistedUploads is a store that fails to list its unfinished uploads.
type unlistedUploads struct {
	objectstore.Store
	err error
}

func (s unlistedUploads) AbortUploads(context.Context, string, time.Time) (int, error) {
	return 0, fmt.Errorf("list uploads: %w", s.err)
}

func TestPruneWithoutPermissionToListUploads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, r, _ := threeBackups(t)
		r.store = unlistedUploads{store, objectstore.ErrDenied}
		p, err := r.Prune(t.Context(), Policy{Keep: 1}, false)
		if err != nil || len(p.Deleted) != 2 || !strings.Contains(fmt.Sprint(p.Warnings), "s3:ListBucketMultipartUploads") {
			t.Errorf("got %+v and %v, want two deleted backups and a warning", p, err)
		}
		checkIntact(t, r)
		r.store = unlistedUploads{store, objectstore.ErrUnavailable}
		if _, err := r.Prune(t.Context(), Policy{Keep: 1}, false); !errors.Is(err, objectstore.ErrUnavailable) {
			t.Errorf("got %v, want the outage", err)
		}
	})
}
