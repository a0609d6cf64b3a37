package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// This file has the two ways of writing an object. Both work in a store that does not permit replacing one.

// put stores an object whose contents never change.
func (r *Repository) put(ctx context.Context, key string, data []byte) error {
	err := r.write(ctx, key, data)
	// The first attempt may have taken effect although its response was lost.
	if errors.Is(err, objectstore.ErrImmutable) && r.holds(ctx, key, data) {
		return nil
	}
	return err
}

func (r *Repository) write(ctx context.Context, key string, data []byte) error {
	err := r.store.Put(ctx, r.place.Prefix+key, bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return fmt.Errorf("cannot write to %s: %w", r.URL(), err)
	}
	return nil
}

// holds reports whether an object is known to have exactly these contents.
func (r *Repository) holds(ctx context.Context, key string, data []byte) bool {
	body, err := r.store.Get(ctx, r.place.Prefix+key, 0, -1)
	if err != nil {
		return false
	}
	defer body.Close()
	stored, err := io.ReadAll(io.LimitReader(body, int64(len(data))+1))
	return err == nil && bytes.Equal(stored, data)
}

// A renewable is an object that its only writer stores repeatedly. If the store does not permit replacing it, the later
// versions get the keys KEY.1, KEY.2 and so on.
type renewable struct {
	base   string
	number int // of the latest version
}

func numberedKey(base string, number int) string {
	if number == 0 {
		return base
	}
	return fmt.Sprintf("%s.%d", base, number)
}

func (o *renewable) key() string { return numberedKey(o.base, o.number) }

// keys returns the keys of all versions, the oldest first.
func (o *renewable) keys() (keys []string) {
	for number := range o.number + 1 {
		keys = append(keys, numberedKey(o.base, number))
	}
	return keys
}

// renew stores a version of an object.
func (r *Repository) renew(ctx context.Context, o *renewable, data []byte) error {
	if o.number == 0 {
		err := r.write(ctx, o.base, data)
		if !errors.Is(err, objectstore.ErrImmutable) {
			return err
		}
	}
	o.number++
	return r.put(ctx, o.key(), data)
}

// deleteInOrder deletes objects one after the other with remove. It stops without an error at the first one that the store
// does not permit deleting yet, and reports whether all are gone.
func deleteInOrder(ctx context.Context, remove func(context.Context, ...string) error, keys ...string) (gone bool, _ error) {
	for _, key := range keys {
		err := remove(ctx, key)
		if errors.Is(err, objectstore.ErrImmutable) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
