package sim

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// usualLatency is the longest time that a request to the store takes without a fault.
const usualLatency = 30 * time.Millisecond

// The suffixes of a segment's objects.
const (
	logSuffix      = ".log"
	indexesSuffix  = ".indexes"
	manifestSuffix = ".rsm-manifest"
)

// A bucket is the object store of all nodes. It is safe for concurrent use.
type bucket struct {
	*storetest.Store
	history *slog.Logger

	mu       sync.Mutex
	rng      *rand.Rand
	faults   []*storeFault
	segments map[string]storedSegment // those that have all their objects, by key without the suffix
	faulted  int                      // how many requests a fault has affected
	uploads  int                      // how many segments were completed
}

// A storeFault chooses what happens to a request. It is called with bucket.mu held.
type storeFault func(*rand.Rand, storetest.Request) storetest.Fault

// A storedSegment is a segment as its manifest describes it.
type storedSegment struct {
	partition  partitionID
	start, end int64 // end is inclusive
}

func newBucket(rng *rand.Rand, history *slog.Logger) *bucket {
	b := &bucket{Store: storetest.New(), history: history, rng: rng, segments: map[string]storedSegment{}}
	b.SetHook(b.chooseFault)
	return b
}

// chooseFault applies the newest fault that affects the request.
func (b *bucket) chooseFault(r storetest.Request) (f storetest.Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, fault := range slices.Backward(b.faults) {
		if f = (*fault)(b.rng, r); f != (storetest.Fault{}) {
			b.faulted++
			break
		}
	}
	f.Delay += upTo(b.rng, usualLatency)
	return f
}

// addFault applies a fault until end is called.
func (b *bucket) addFault(f storeFault) (end func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = append(b.faults, &f)
	return func() {
		b.mu.Lock()
		b.faults = slices.DeleteFunc(b.faults, func(other *storeFault) bool { return other == &f })
		b.mu.Unlock()
		b.SetHook(b.chooseFault) // wakes the requests that hang
	}
}

// storeFaults are the faults of the object store.
var storeFaults = []fault{
	{"store down", 2, failStore(func(*rand.Rand, storetest.Request) storetest.Fault {
		return storetest.Fault{Err: storetest.ErrDown}
	})},
	{"store slow", 2, failStore(func(rng *rand.Rand, _ storetest.Request) storetest.Fault {
		return storetest.Fault{Delay: upTo(rng, 2*time.Second)}
	})},
	{"store hangs", 2, failStore(func(*rand.Rand, storetest.Request) storetest.Fault {
		return storetest.Fault{Hang: true}
	})},
	{"store throttles", 2, failStore(func(rng *rand.Rand, _ storetest.Request) storetest.Fault {
		return pick(rng, []storetest.Fault{{}, {Err: storetest.ErrThrottled}})
	})},
	{"store fails after the effect", 3, failStore(func(rng *rand.Rand, _ storetest.Request) storetest.Fault {
		return pick(rng, []storetest.Fault{{}, {Err: storetest.ErrDown, AfterEffect: true}})
	})},
	{"store rejects deletions", 1, failStore(func(_ *rand.Rand, r storetest.Request) (f storetest.Fault) {
		if r.Op == storetest.Delete {
			f.Err = storetest.ErrExpired
		}
		return f
	})},
}

func failStore(f storeFault) func(*injection) bool {
	return func(b *injection) bool {
		b.after(b.duration, b.bucket.addFault(f))
		return true
	}
}

// track updates the list of complete segments after a request that may have changed an object.
func (b *bucket) track(key string) {
	dot := strings.LastIndexByte(key, '.')
	if dot < 0 {
		return
	}
	name := key[:dot]
	b.mu.Lock()
	defer b.mu.Unlock()
	_, known := b.segments[name]
	switch s, complete := b.describe(name); {
	case complete && !known:
		b.segments[name] = s
		b.uploads++
		b.history.Info("SEGMENT stored", "key", name, "end", s.end)
	case !complete && known:
		delete(b.segments, name)
		b.history.Info("SEGMENT deleted", "key", name)
	}
}

// describe reads a segment's manifest, and reports whether all objects of the segment exist.
func (b *bucket) describe(name string) (s storedSegment, complete bool) {
	var manifest struct {
		RemoteLogSegmentMetadata struct {
			RemoteLogSegmentID struct {
				TopicIDPartition struct {
					TopicID        string
					TopicPartition struct{ Partition int32 }
				}
			}
			StartOffset, EndOffset int64
		}
	}
	text, ok := b.Bytes(name + manifestSuffix)
	if !ok || json.Unmarshal(text, &manifest) != nil {
		return s, false
	}
	_, hasLog := b.Bytes(name + logSuffix)
	_, hasIndexes := b.Bytes(name + indexesSuffix)
	m := manifest.RemoteLogSegmentMetadata
	p := m.RemoteLogSegmentID.TopicIDPartition
	id, err := uuid.Parse(p.TopicID)
	return storedSegment{partitionID{id, p.TopicPartition.Partition}, m.StartOffset, m.EndOffset}, err == nil && hasLog && hasIndexes
}

// storedUpTo returns the first offset at or after from that no complete segment of the partition holds.
func (b *bucket) storedUpTo(p partitionID, from int64) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	for before := int64(-1); before != from; {
		before = from
		for _, s := range b.segments {
			if s.start <= from && from <= s.end && s.partition == p {
				from = s.end + 1
			}
		}
	}
	return from
}

// counts returns how many segments were completed, and how many requests a fault has affected.
func (b *bucket) counts() (uploads, faulted int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.uploads, b.faulted
}

// deleted returns the number of complete segments that have lost an object.
func (b *bucket) deleted() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.uploads - len(b.segments)
}

// A bucketClient is one process's access to the bucket. Once the process is killed, its requests fail.
type bucketClient struct {
	bucket *bucket
	killed func() bool
}

// Put implements objectstore.Store.
func (c bucketClient) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if c.killed() {
		return net.ErrClosed
	}
	defer c.bucket.track(key)
	return c.bucket.Put(ctx, key, body, size)
}

// Get implements objectstore.Store.
func (c bucketClient) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if c.killed() {
		return nil, net.ErrClosed
	}
	return c.bucket.Get(ctx, key, offset, length)
}

// Delete implements objectstore.Store.
func (c bucketClient) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if c.killed() {
			return net.ErrClosed
		}
		err := c.bucket.Delete(ctx, key)
		c.bucket.track(key)
		if err != nil {
			return err
		}
	}
	return nil
}

// List implements objectstore.Store.
func (c bucketClient) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	if c.killed() {
		return net.ErrClosed
	}
	return c.bucket.List(ctx, prefix, each)
}
