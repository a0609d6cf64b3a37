package storetest

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
)

// Read returns a range of an object.
func Read(ctx context.Context, s objectstore.Store, key string, offset, length int64) (string, error) {
	body, err := s.Get(ctx, key, offset, length)
	if err != nil {
		return "", err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	return string(data), err
}

// Write stores text as an object.
func Write(ctx context.Context, s objectstore.Store, key, text string) error {
	return s.Put(ctx, key, strings.NewReader(text), int64(len(text)))
}

// TestContract checks that an empty store behaves as objectstore.Store requires. It leaves the store empty.
func TestContract(t *testing.T, s objectstore.Store) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantList := func(prefix string, want ...string) {
		t.Helper()
		var got []string
		must(s.List(ctx, prefix, func(o objectstore.Object) error {
			if text, err := Read(ctx, s, o.Key, 0, -1); err != nil || int64(len(text)) != o.Size || o.Modified.IsZero() {
				t.Errorf("%+v has %d bytes: %v", o, len(text), err)
			}
			got = append(got, o.Key)
			return nil
		}))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("list %q: got %q, want %q", prefix, got, want)
		}
	}
	long := "p/" + strings.Repeat("t", 272) + "/0/log"
	keys := []string{"empty", "p/a b+c%é", "p/ab", long, "q/" + strings.Repeat("é", 300)}
	wantList("")
	must(Write(ctx, s, keys[0], ""))
	for _, key := range keys[1:] {
		must(Write(ctx, s, key, "to be replaced"))
		must(Write(ctx, s, key, "0123456789"))
	}
	for _, c := range []struct {
		key            string
		offset, length int64
		want           string
	}{
		{long, 0, -1, "0123456789"}, {long, 0, 1, "0"}, {long, 3, 4, "3456"}, {long, 7, -1, "789"}, {long, 7, 100, "789"},
		{long, 3, 0, ""}, {long, 10, 5, ""}, {long, 50, -1, ""}, {"empty", 0, -1, ""}, {"empty", 0, 5, ""},
	} {
		if got, err := Read(ctx, s, c.key, c.offset, c.length); err != nil || got != c.want {
			t.Errorf("get %d bytes at %d: got %q, %v, want %q", c.length, c.offset, got, err, c.want)
		}
	}
	for _, key := range []string{"missing", "p", "p/ab/c", "none/a"} {
		if _, err := Read(ctx, s, key, 0, 0); !errors.Is(err, objectstore.ErrNotFound) {
			t.Errorf("get %s: got %v, want ErrNotFound", key, err)
		}
		must(s.Delete(ctx, key))
	}
	for _, key := range []string{"", "../a", "p/../../a", "p/./a", "a\x00"} {
		_, getErr := Read(ctx, s, key, 0, -1)
		for _, err := range []error{getErr, Write(ctx, s, key, "x"), s.Delete(ctx, key)} {
			if !errors.Is(err, objectstore.ErrInvalidKey) {
				t.Errorf("key %q: got %v, want ErrInvalidKey", key, err)
			}
		}
	}
	if err := s.Put(ctx, "short", strings.NewReader("abc"), 4); err == nil {
		t.Error("a source that is too short was accepted")
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, getErr := Read(cancelled, s, long, 0, -1)
	for _, err := range []error{getErr, Write(cancelled, s, "late", "x"), s.Delete(cancelled, keys...), s.List(cancelled, "", nil)} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
	}
	wantList("", keys...)
	wantList("p/", keys[1:4]...)
	wantList("p/a", keys[1:3]...)
	wantList(long[:250], long)
	wantList(long[:276], long)
	wantList("none/")
	if err := s.List(ctx, "", func(objectstore.Object) error { return ErrDown }); !errors.Is(err, ErrDown) {
		t.Errorf("got %v, want the error of the callback", err)
	}
	must(s.Delete(ctx, append(keys, "missing")...))
	wantList("")
}
