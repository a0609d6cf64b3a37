package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
)

const (
	tierPrefix     = "prod/"
	manifestSuffix = ".rsm-manifest"
	storeLatency   = 15 * time.Millisecond
)

// A bucket is the right place of a tier. It knows the records in each segment under tierPrefix, and who has uploaded it.
// It is safe for concurrent use.
type bucket struct {
	objects   *storetest.Store
	encrypted bool
	logger    *slog.Logger

	mu struct {
		sync.Mutex
		segments map[string]storedSegment // the complete ones, by key without the suffix
		deleted  int
		breach   error // the first request that should not have been sent
	}
}

type storedSegment struct {
	uploader *run
	values   []value
}

func newBucket(encrypted bool, logger *slog.Logger) *bucket {
	b := &bucket{objects: storetest.New(), encrypted: encrypted, logger: logger}
	b.mu.segments = map[string]storedSegment{}
	return b
}

// open returns a Storage that has all keys, and whose requests take no time. The caller closes it.
func (b *bucket) open() *remote.Storage {
	o := remote.Options{Prefix: tierPrefix}
	if b.encrypted {
		o.EncryptWith, o.Keys = firstKey, map[string]remote.KeyPair{firstKey: keyPairs()[firstKey], secondKey: keyPairs()[secondKey]}
	}
	s, err := remote.New(b.objects, o)
	must(err)
	return s
}

// read returns the records of the segment to which an object belongs.
func (b *bucket) read(key string) (list []value, _ error) {
	s, ctx := b.open(), context.Background()
	defer s.Close()
	seg, _ := s.ParseKey(key) // with another key, Describe fails
	seg, _, err := s.Describe(ctx, remote.Listed{Segment: seg})
	if err != nil {
		return nil, err
	}
	format, err := s.Format(ctx, &seg)
	if err == nil && b.encrypted && !format.Encrypted {
		return nil, errors.New("the tier is encrypted, but the segment is not")
	}
	set := make([]byte, seg.Size)
	_, err = s.ReadAt(ctx, &seg, set, 0)
	for _, v := range values(set) {
		list = append(list, v)
	}
	return list, err
}

func stem(key string) string { return strings.TrimSuffix(key, path.Ext(key)) }

// stored records a segment when its last object has arrived.
func (b *bucket) stored(key string, by *run) {
	if !strings.HasPrefix(key, tierPrefix) || path.Ext(key) != manifestSuffix {
		return
	}
	_, hasLog := b.objects.Bytes(stem(key) + ".log")
	_, hasIndexes := b.objects.Bytes(stem(key) + ".indexes")
	if !hasLog || !hasIndexes { // the folder was mounted during the upload
		return
	}
	list, err := b.read(key)
	b.logger.Info("SEGMENT stored", "key", stem(key), "records", len(list), "rival", by.rival)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.segments[stem(key)] = storedSegment{by, list}
	switch {
	case b.mu.breach != nil:
	case err != nil:
		b.mu.breach = fmt.Errorf("a broker has uploaded %s, which the tier's keys do not read: %w", key, err)
	case by.rival == replacedCluster:
		b.mu.breach = fmt.Errorf("a %s has uploaded %s", by.rival, key)
	}
}

// removed forgets a segment that has lost an object.
func (b *bucket) removed(key string, by *run) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, known := b.mu.segments[stem(key)]
	if !known {
		return
	}
	b.logger.Info("SEGMENT deleted", "key", stem(key), "rival", by.rival)
	delete(b.mu.segments, stem(key))
	b.mu.deleted++
	if by.rival != "" && s.uploader != by && b.mu.breach == nil {
		b.mu.breach = fmt.Errorf("a %s has deleted %s", by.rival, key)
	}
}

// addTo marks the cluster's own records that the bucket holds.
func (b *bucket) addTo(found inventory) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.mu.segments {
		for _, v := range s.values {
			if !v.isForeign() {
				c := found[v]
				c.inTier = true
				found[v] = c
			}
		}
	}
}

func (b *bucket) breach() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.breach
}

func (b *bucket) counts() (uploaded, deleted int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.segments) + b.mu.deleted, b.mu.deleted
}

// A mount is a process's access to whatever its node has mounted as the tier. It implements objectstore.Store.
type mount struct {
	node    *node
	process *machine.Process
}

// place lets the time of a request pass, and returns the store that it reaches.
func (m mount) place(ctx context.Context) (*storetest.Store, error) {
	sleep(ctx, storeLatency)
	if m.process.Killed() {
		return nil, net.ErrClosed
	}
	return m.node.mounted.Load(), ctx.Err()
}

func (m mount) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	m.node.beginLapse(key)
	store, err := m.place(ctx)
	if err == nil {
		err = store.Put(ctx, key, body, size)
	}
	if r := m.node.r; err == nil && store == r.bucket.objects {
		r.bucket.stored(key, r)
	}
	return err
}

func (m mount) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	store, err := m.place(ctx)
	if err != nil {
		return nil, err
	}
	return store.Get(ctx, key, offset, length)
}

func (m mount) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		store, err := m.place(ctx)
		if err == nil {
			err = store.Delete(ctx, key)
		}
		if err != nil {
			return err
		}
		if r := m.node.r; store == r.bucket.objects {
			r.bucket.removed(key, r)
		}
	}
	return nil
}

func (m mount) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	store, err := m.place(ctx)
	if err != nil {
		return err
	}
	return store.List(ctx, prefix, each)
}
