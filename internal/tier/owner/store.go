package owner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// Store returns the store through which a broker must use its tier. The Gate checks every change before it begins and
// after it ends, because a change in a folder that was unmounted meanwhile succeeds without reaching the tier. An object
// counts as missing only if the place is verified.
func (g *Gate) Store() objectstore.Store { return gatedStore{g.bucket.store, g} }

type gatedStore struct {
	objectstore.Store
	gate *Gate
}

func (s gatedStore) change(ctx context.Context, a Access, do func() error) error {
	err := s.gate.Check(ctx, a)
	if err != nil {
		return err
	}
	place := s.gate.Place()
	err = do()
	if err == nil {
		err = s.gate.Check(ctx, a)
	}
	if err == nil && s.gate.Place() != place {
		return frozen(unverified, "%s was unavailable during the request", s.gate.o.URL)
	}
	return err
}

func (s gatedStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	a := Upload
	if strings.HasPrefix(key, s.gate.bucket.prefix+remote.StatePrefix) {
		a = Destroy // a restore uses only the newest backup
	}
	return s.change(ctx, a, func() error {
		err := s.gate.Permits(Upload) // a broker without a presence may only delete
		if err != nil {
			return err
		}
		return s.Store.Put(ctx, key, body, size)
	})
}

func (s gatedStore) Delete(ctx context.Context, keys ...string) error {
	return s.change(ctx, Destroy, func() error { return s.Store.Delete(ctx, keys...) })
}

func (s gatedStore) AbortUploads(ctx context.Context, prefix string, before time.Time) (n int, err error) {
	err = s.change(ctx, Destroy, func() error {
		n, err = objectstore.AbortUploads(ctx, s.Store, prefix, before)
		return err
	})
	return n, err
}

func (s gatedStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := s.Store.Get(ctx, key, offset, length)
	if !errors.Is(err, objectstore.ErrNotFound) {
		return body, err
	}
	err = s.gate.CheckPlace(ctx)
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", key, err)
	}
	return s.Store.Get(ctx, key, offset, length) // the folder may have been mounted just before the check
}
