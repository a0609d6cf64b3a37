// Package storetest provides an object store in memory, with faults and request counters, and a test of the Store
// contract. The store starts no goroutine and works in a testing/synctest bubble.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The errors of the predefined faults.
var (
	ErrDown      = errors.New("object store is down")
	ErrThrottled = errors.New("object store is throttling: SlowDown")
	ErrExpired   = errors.New("object store rejects the credentials: ExpiredToken")
)

// An Op is a kind of request.
type Op uint8

const (
	Put Op = iota
	Get
	Delete // one request for each key
	List
)

func (op Op) String() string { return [...]string{"put", "get", "delete", "list"}[op] }

// A Request describes one call. Key is the prefix for List. Length is the size for Put.
type Request struct {
	Op             Op
	Key            string
	Offset, Length int64
}

// A Fault says what happens to a request. The zero value lets it succeed at once.
type Fault struct {
	Delay time.Duration // passes before anything else
	Hang  bool          // the request waits until its context ends, or until the faults change
	Err   error         // the request fails
	// AfterEffect makes Err come late: a Put or Delete takes effect, the body of a Get breaks after half of its bytes, and
	// a List fails after half of its objects.
	AfterEffect bool
}

// Counts are the numbers of requests, including failed ones, and of the bytes that were transferred.
type Counts struct {
	Puts, Gets, Deletes, Lists int
	BytesPut, BytesGot         int64
}

// A Store is an objectstore.Store in memory.
type Store struct {
	mu      sync.Mutex
	objects map[string]object
	hook    func(Request) Fault
	changed chan struct{} // closed when hook is replaced; nil if no request has needed it
	counts  Counts
	gets    map[string]int
}

type object struct {
	data     []byte // never modified
	modified time.Time
}

// New returns an empty store without faults.
func New() *Store { return &Store{objects: map[string]object{}, gets: map[string]int{}} }

// SetHook installs a function that chooses the fault of each request. It is called concurrently, without a lock. Nil
// removes all faults.
func (s *Store) SetHook(hook func(Request) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// SetFault applies a fault to the given kinds of request, or to all if none is given. It replaces the earlier faults.
func (s *Store) SetFault(f Fault, ops ...Op) {
	s.SetHook(func(r Request) Fault {
		if len(ops) > 0 && !slices.Contains(ops, r.Op) {
			return Fault{}
		}
		return f
	})
}

// Down makes all requests fail.
func (s *Store) Down() { s.SetFault(Fault{Err: ErrDown}) }

// Slow delays all requests.
func (s *Store) Slow(d time.Duration) { s.SetFault(Fault{Delay: d}) }

// Hang makes all requests wait until the faults change.
func (s *Store) Hang() { s.SetFault(Fault{Hang: true}) }

// Throttle rejects the requests that exceed a number per second.
func (s *Store) Throttle(perSecond int) {
	var second int64
	var n int
	s.SetHook(func(Request) Fault {
		s.mu.Lock()
		defer s.mu.Unlock()
		if now := time.Now().Unix(); now != second {
			second, n = now, 0
		}
		n++
		if n > perSecond {
			return Fault{Err: ErrThrottled}
		}
		return Fault{}
	})
}

// Heal removes all faults.
func (s *Store) Heal() { s.SetHook(nil) }

// begin counts a request and applies its fault. It returns the error that comes instead of the effect as err, and the
// one that comes after it as late.
func (s *Store) begin(ctx context.Context, r Request) (late, err error) {
	s.mu.Lock()
	*[...]*int{&s.counts.Puts, &s.counts.Gets, &s.counts.Deletes, &s.counts.Lists}[r.Op]++
	if r.Op == Get {
		s.gets[r.Key]++
	}
	s.mu.Unlock()
	if r.Op != List {
		if err := errors.Join(objectstore.CheckKey(r.Key), objectstore.CheckRange(r.Key, r.Offset, r.Length)); err != nil {
			return nil, err
		}
	}
	f := s.await(ctx, r)
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s %s: %w", r.Op, r.Key, ctx.Err())
	case f.Err == nil:
		return nil, nil
	case f.AfterEffect:
		return fmt.Errorf("%s %s: %w", r.Op, r.Key, f.Err), nil
	}
	return nil, fmt.Errorf("%s %s: %w", r.Op, r.Key, f.Err)
}

// await returns the fault of a request once its delay has passed and it no longer hangs, or when ctx ends.
func (s *Store) await(ctx context.Context, r Request) Fault {
	for {
		s.mu.Lock()
		if s.hook != nil && s.changed == nil {
			s.changed = make(chan struct{})
		}
		hook, changed := s.hook, s.changed
		s.mu.Unlock()
		if hook == nil {
			return Fault{}
		}
		f := hook(r)
		if f.Delay > 0 && backoff.Sleep(ctx, f.Delay) != nil || !f.Hang {
			return f
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return f
		}
	}
}

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	late, err := s.begin(ctx, Request{Op: Put, Key: key, Length: size})
	if err != nil {
		return err
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), data); err != nil {
		return fmt.Errorf("put %s: read the source: %w", key, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = object{data, time.Now()}
	s.counts.BytesPut += size
	return late
}

// Get implements objectstore.Store.
func (s *Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	late, err := s.begin(ctx, Request{Get, key, offset, length})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o, ok := s.objects[key]
	if !ok {
		return nil, fmt.Errorf("get %s: %w", key, objectstore.ErrNotFound)
	}
	start, end := objectstore.Clip(offset, length, int64(len(o.data)))
	if late != nil {
		end = start + (end-start)/2
	}
	s.counts.BytesGot += end - start
	return io.NopCloser(&body{bytes.NewReader(o.data[start:end]), late}), nil
}

// A body returns err, if that is not nil, instead of io.EOF.
type body struct {
	data *bytes.Reader
	err  error
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.data.Read(p)
	if err != nil && b.err != nil {
		err = b.err
	}
	return n, err
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		late, err := s.begin(ctx, Request{Op: Delete, Key: key})
		if err != nil {
			return err
		}
		s.Remove(key)
		if late != nil {
			return late
		}
	}
	return nil
}

// List implements objectstore.Store. It lists in descending order, so that no caller comes to rely on ascending order.
func (s *Store) List(ctx context.Context, prefix string, each func(objectstore.Object) error) error {
	late, err := s.begin(ctx, Request{Op: List, Key: prefix})
	if err != nil {
		return err
	}
	var list []objectstore.Object
	s.mu.Lock()
	for key, o := range s.objects {
		if strings.HasPrefix(key, prefix) {
			list = append(list, objectstore.Object{Key: key, Size: int64(len(o.data)), Modified: o.modified})
		}
	}
	s.mu.Unlock()
	slices.SortFunc(list, func(a, b objectstore.Object) int { return strings.Compare(b.Key, a.Key) })
	if late != nil {
		list = list[:len(list)/2]
	}
	for _, o := range list {
		if err := each(o); err != nil {
			return err
		}
	}
	return late
}

// The following methods are not requests: they are not counted, and faults do not apply to them.

// Keys returns the sorted keys that start with prefix.
func (s *Store) Keys(prefix string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// Bytes returns a copy of an object.
func (s *Store) Bytes(key string) (data []byte, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o, ok := s.objects[key]
	return bytes.Clone(o.data), ok
}

// Set creates or replaces an object with a copy of data.
func (s *Store) Set(key string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = object{bytes.Clone(data), time.Now()}
}

// Remove makes an object missing.
func (s *Store) Remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
}

// Corrupt flips the lowest bit of one byte of an object. It panics if there is no such byte.
func (s *Store) Corrupt(key string, position int64) {
	data, _ := s.Bytes(key)
	data[position] ^= 1
	s.Set(key, data)
}

// Counts returns the counters.
func (s *Store) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

// Gets returns the number of Get requests for keys that end with suffix.
func (s *Store) Gets(suffix string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, count := range s.gets {
		if strings.HasSuffix(key, suffix) {
			n += count
		}
	}
	return n
}

// ResetCounts sets all counters to zero.
func (s *Store) ResetCounts() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts = Counts{}
	clear(s.gets)
}
