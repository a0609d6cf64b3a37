package owner

import (
	"bytes"
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const presenceSizeMax = 1 << 20

// A bucket reads and writes the objects in Directory.
type bucket struct {
	store  objectstore.Store
	prefix string // of the tier
}

func bucketOf(s *remote.Storage) bucket {
	store, prefix := s.Place()
	return bucket{store, prefix}
}

func (b bucket) key(name string) string { return b.prefix + Directory + name }

func (b bucket) list(ctx context.Context) (*listing, error) {
	l := &listing{objects: map[string]objectstore.Object{}}
	err := b.store.List(ctx, b.key(""), func(o objectstore.Object) error {
		l.objects[strings.TrimPrefix(o.Key, b.key(""))] = o
		return nil
	})
	for _, name := range slices.Sorted(maps.Keys(l.objects)) {
		l.add(name)
	}
	return l, err
}

func (b bucket) get(ctx context.Context, key string, sizeMax int64) ([]byte, error) {
	body, err := b.store.Get(ctx, key, 0, -1)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, sizeMax))
}

func (b bucket) put(ctx context.Context, key string, data []byte) error {
	return b.store.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

// mark writes an object of which only the name counts.
func (b bucket) mark(ctx context.Context, name string) error {
	return b.put(ctx, b.key(name), []byte("The name of this object tells gregor which cluster owns this tier. Do not delete it.\n"))
}

func (b bucket) presence(ctx context.Context, s session) (presence, error) {
	data, err := b.get(ctx, b.key(s.name()), presenceSizeMax)
	return decodePresence(data), err
}

// lists reports whether a listing succeeds and shows a key.
func (b bucket) lists(ctx context.Context, key string) (found bool) {
	err := b.store.List(ctx, key, func(o objectstore.Object) error {
		found = found || o.Key == key
		return nil
	})
	return err == nil && found
}
