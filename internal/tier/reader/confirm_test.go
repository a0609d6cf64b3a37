package reader

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A gateway changes the responses for the keys with a suffix.
type gateway struct {
	objectstore.Store
	suffix string
	change func([]byte) ([]byte, error)
	left   atomic.Int32 // responses to change
}

func (g *gateway) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := g.Store.Get(ctx, key, offset, length)
	if err != nil || !strings.HasSuffix(key, g.suffix) || g.left.Add(-1) < 0 {
		return body, err
	}
	data, _ := io.ReadAll(body) // from memory
	data, err = g.change(data)
	return io.NopCloser(bytes.NewReader(data)), err
}

// reopen replaces the Reader with one that has another store, an empty cache and no keys.
func (f *fixture) reopen(store objectstore.Store) {
	storage, err := remote.New(store, remote.Options{Layout: f.storage.Layout()})
	f.must(err)
	f.Reader = New(storage, f.catalog, testSettings(), f.logger)
	f.Cleanup(storage.Close)
	f.Cleanup(f.Close)
}

// wantRetriable checks that a read and a lookup fail with an error after which clients keep their positions.
func (f *fixture) wantRetriable(offset, timestamp int64) {
	f.Helper()
	_, _, readErr := f.fetch(whole(offset))
	_, _, lookupErr := f.Lookup(f.Context(), f.source, commitlog.LookupRequest{Timestamp: timestamp})
	for _, err := range []error{readErr, lookupErr} {
		if !errors.Is(err, commitlog.ErrStorage) || errors.Is(err, segment.ErrCorrupt) {
			f.Fatalf("got %v, want a storage error", err)
		}
	}
}

func (f *fixture) wantHealth(failing, corrupt int) {
	f.Helper()
	if h := f.Health(); len(h.Failing) != failing || len(h.Corrupt) != corrupt {
		f.Fatalf("got %+v, want %d failing and %d corrupt partitions", h, failing, corrupt)
	}
}

func TestWrongResponsesAreAnOutage(t *testing.T) {
	for name, change := range map[string]func([]byte) ([]byte, error){
		"page":      func([]byte) ([]byte, error) { return []byte("<html>"), nil },
		"long page": func([]byte) ([]byte, error) { return bytes.Repeat([]byte("<html>"), 9999), nil },
		"empty":     func([]byte) ([]byte, error) { return nil, nil },
		"truncated": func(b []byte) ([]byte, error) { return b[:(len(b)+1)/2], nil },
		"404":       func([]byte) ([]byte, error) { return nil, objectstore.ErrNotFound },
	} {
		for _, suffix := range []string{"", ".log"} {
			t.Run(name+suffix, func(t *testing.T) {
				inLayouts(t, func(f *fixture) {
					f.tier("@5 | @6")
					g := &gateway{Store: f.store, suffix: suffix, change: change}
					g.left.Store(1e6)
					f.reopen(g)
					f.wantRetriable(0, 5)
					time.Sleep(time.Minute)
					f.wantHealth(1, 0)
					g.left.Store(0)
					time.Sleep(time.Minute)
					f.wantHealth(0, 0)
					f.want(0, uncommitted, "@5 @6")
					f.store.ResetCounts()
					time.Sleep(time.Hour)
					if n := f.store.Gets(""); n > 0 {
						f.Errorf("%d requests after the recovery", n)
					}
				})
			})
		}
	}
}

func TestBitFlipInTransit(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.tier("A | B")
		g := &gateway{Store: f.store, suffix: ".log", change: func(b []byte) ([]byte, error) { b[len(b)-1]++; return b, nil }}
		g.left.Store(1)
		f.reopen(g)
		f.want(0, uncommitted, "A B")
		f.wantHealth(0, 0)
	})
}

func TestMissingInTheWrongPlace(t *testing.T) {
	inLayouts(t, func(f *fixture) {
		f.store.Remove(f.storage.Object(&f.tier("@5 | @6")[0]))
		f.CheckPlace = func(context.Context) error { return errors.New("not mounted") }
		f.wantRetriable(0, 5)
		f.wantHealth(1, 0)
	})
}

func TestMissingKeyIsAnOutage(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	run(t, remote.Options{EncryptWith: "k", Keys: map[string]remote.KeyPair{"k": {Public: &key.PublicKey}}}, func(f *fixture) {
		f.tier("@5 | @6")
		f.wantRetriable(0, 5)
		time.Sleep(time.Hour)
		f.wantHealth(1, 0)
	})
}

func TestGapInTheMetadata(t *testing.T) {
	run(t, remote.Options{}, func(f *fixture) {
		f.tier("@5 |")
		f.write(f.log, "@6 |")
		f.log.SetTieredEnd(1)
		f.tier("@7 | @8")
		f.wantLookup(5, 0)
		f.wantRetriable(1, 6)
		f.wantRetriable(1, commitlog.MaxTimestamp)
	})
	run(t, remote.Options{}, func(f *fixture) {
		f.tier("t1 |")
		f.write(f.log, "a1 |")
		f.log.SetTieredEnd(1)
		f.tier("A | B")
		got, err := f.consume(0, 1<<20, committed)
		if got != "" || !errors.Is(err, commitlog.ErrStorage) {
			f.Errorf("with the abort marker in the gap: got %q, %v", got, err)
		}
	})
}
