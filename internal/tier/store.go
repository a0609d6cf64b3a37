package tier

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// A Store is an objectstore.Store that counts its requests and their failures.
type Store struct {
	inner  objectstore.Store
	writes writes
	failed chan struct{} // has a signal after a call has failed

	Puts, Gets, Deletes, Lists Requests
}

// Requests counts the calls of one method of a store. Retries within a call do not count.
type Requests struct{ Total, Failed atomic.Int64 }

// count records a call and returns its error. A missing object and a canceled call are not failures of the store.
func (s *Store) count(r *Requests, err error) error {
	r.Total.Add(1)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, context.Canceled) {
		r.Failed.Add(1)
		select {
		case s.failed <- struct{}{}:
		default:
		}
	}
	return err
}

// NewStore returns a Store that passes all calls to inner.
func NewStore(inner objectstore.Store) *Store {
	return &Store{inner: inner, writes: writes{running: map[*write]bool{}}, failed: make(chan struct{}, 1)}
}

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	w := s.writes.begin("upload", key, body)
	return s.count(&s.Puts, w.end(s.inner.Put(ctx, key, w, size)))
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := s.inner.Get(ctx, key, offset, length)
	return body, s.count(&s.Gets, err)
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	if len(keys) == 0 {
		return nil
	}
	w := s.writes.begin("deletion", keys[0], nil)
	return s.count(&s.Deletes, w.end(s.inner.Delete(ctx, keys...)))
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	var stopped error
	err := s.inner.List(ctx, prefix, func(o objectstore.Object) error {
		stopped = each(o)
		return stopped
	})
	if stopped != nil {
		s.Lists.Total.Add(1)
		return err
	}
	return s.count(&s.Lists, err)
}

// AbortUploads calls objectstore.AbortUploads for the inner store.
func (s *Store) AbortUploads(ctx context.Context, prefix string, before time.Time) (int, error) {
	return objectstore.AbortUploads(ctx, s.inner, prefix, before)
}

// Close calls objectstore.Close for the inner store.
func (s *Store) Close() { objectstore.Close(s.inner) }
