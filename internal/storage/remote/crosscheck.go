package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// A sizedError is the cause of a *CorruptError whose download has reached what seemed to be the end of the object.
type sizedError struct {
	error
	sizeMax int64 // of the object, according to the download
}

func (e sizedError) Unwrap() error { return e.error }

// sizedIfShort adds the size to the error about a whole object, unless the download ended at its limit.
func sizedIfShort(err error, size, limit int) error {
	if size < limit {
		return sizedError{err, int64(size)}
	}
	return err
}

// CrossCheck returns nil if the store's listing agrees with the download that found an object corrupt or missing. It does
// not agree if a transfer was cut short, or if a gateway has sent its own page or its own status 404. The error never
// matches segment.ErrCorrupt.
func (s *Storage) CrossCheck(ctx context.Context, found *CorruptError) error {
	size := int64(-1)
	err := s.store.List(ctx, found.Object, func(o objectstore.Object) error {
		if o.Key == found.Object {
			size = o.Size
		}
		return nil
	})
	sized, ended := errors.AsType[sizedError](found.Err)
	switch missing := errors.Is(found, ErrMissing); {
	case err != nil:
		return err
	case missing && size < 0:
		return nil
	case size < 0:
		return errors.New("the store does not list the object")
	case missing || ended && sized.sizeMax < size:
		return fmt.Errorf("the store lists the object with %d bytes", size)
	}
	tail, err := s.get(ctx, new(Segment), found.Object, max(size-1, 0), 2)
	if err != nil && !errors.Is(err, ErrMissing) {
		return err
	}
	if err != nil || int64(len(tail)) != min(size, 1) {
		return fmt.Errorf("the store lists the object with %d bytes, but returns something else", size)
	}
	return nil
}

// Evict drops from the cache whatever has led to an error, so that the next read downloads it.
func (s *Storage) Evict(seg *Segment, found *CorruptError) {
	first, last := int32(0), int32(0)
	if m := s.cachedManifest(seg); m != nil && found.Position >= 0 {
		first, last = m.at(found.Position), m.at(found.Position+max(found.Length-1, 0))
	}
	s.cache.drop(seg, first, last)
	s.cache.dropPages(seg)
	s.cache.drop(seg, indexItem(indexKinds-1), manifestItem)
}
