package remote

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

func TestRoundTrip(t *testing.T) {
	_, keys := goldenFS(t)
	for _, name := range golden.AivenVariants() {
		// The last case has more blocks than an upload keeps.
		for _, c := range []struct{ size, chunk int }{{0, 700}, {1, 700}, {700, 700}, {1401, 700}, {40, 1}, {3<<19 + 1, 0}, {70_000, 1000}} {
			store := storetest.New()
			s := open(t, store, variant(name, keys, c.chunk))
			seg, log := upload(t, s, 1, c.size)
			if got := must(readAll(t, s, seg)); !bytes.Equal(got[0], log) {
				t.Errorf("%s %v: wrong log", name, c)
			}
			tail := make([]byte, c.size)
			if n, err := s.ReadAt(t.Context(), seg, tail, 1); c.size > 0 && (err != io.EOF || !bytes.Equal(tail[:n], log[1:])) {
				t.Errorf("%s %v: read past the end: %d, %v", name, c, n, err)
			}
			described, outcomes, err := open(t, store, Options{}).Describe(t.Context(), listAll(t, s)[0]) // without keys
			if diff := cmp.Diff(*seg, described); err != nil || diff != "" || !slices.Equal(outcomes, []Outcome{{9, 1007, 2200, true, false}}) {
				t.Errorf("%s %v: %v %v %s", name, c, err, outcomes, diff)
			}
			var frame zstd.Header
			if object, _ := store.Bytes(s.Object(seg)); name == "zstd" && c.size > 0 && (frame.Decode(object) != nil || !frame.HasFCS) {
				t.Errorf("%v: the frame does not state its content size", c)
			}
			if err := s.Delete(t.Context(), seg); err != nil || len(store.Keys("")) > 0 {
				t.Errorf("Delete left %v, error %v", store.Keys(""), err)
			}
		}
	}
}

// A bit flip anywhere is reported or changes nothing that a reader gets.
func TestEveryBitFlipIsDetected(t *testing.T) {
	_, keys := goldenFS(t)
	for _, name := range golden.AivenVariants() {
		store := storetest.New()
		o := variant(name, keys, 100)
		s := open(t, store, o)
		seg, _ := upload(t, s, 1, 250)
		want := must(readAll(t, s, seg))
		for _, key := range store.Keys("") {
			object, _ := store.Bytes(key)
			for position := range int64(len(object)) {
				store.Corrupt(key, position)
				s.cache.drop(seg, indexItem(TxnIndex), indexItem(OffsetIndex))
				s.cache.drop(seg, 0, 2)
				if strings.HasSuffix(key, manifestSuffix) {
					s.cache.drop(seg, manifestItem, manifestItem)
				}
				got, err := readAll(t, s, seg)
				if err != nil {
					wantCorrupt(t, err, key)
				} else if !cmp.Equal(got, want, cmp.Comparer(bytes.Equal)) {
					t.Fatalf("%s: a flip at byte %d of %s was not detected", name, position, key)
				}
				store.Corrupt(key, position)
			}
			s.cache.drop(seg, manifestItem, manifestItem)
			store.Set(key, object[:len(object)-1])
			_, err := readAll(t, open(t, store, o), seg)
			wantCorrupt(t, err, key)
			store.Remove(key)
			_, err = readAll(t, open(t, store, o), seg)
			if e := wantCorrupt(t, err, key); !errors.Is(e, ErrMissing) || e.Start != 1000 || e.End != 1999 {
				t.Errorf("%s: %v", name, e)
			}
			store.Set(key, object)
		}
	}
}

func TestCorruptBlockAffectsOnlyItsOffsets(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{ChunkSize: 1000})
	seg, log := upload(t, s, 1, 10_000)
	store.Corrupt(s.Object(seg), 5500)
	p := make([]byte, len(log))
	n, err := s.ReadAt(t.Context(), seg, p, 0)
	if e := wantCorrupt(t, err, s.Object(seg)); n != 5000 || e.Position != 5000 || e.Start != 1050 || e.End != 1059 {
		t.Errorf("read %d bytes: %v", n, e)
	}
	if _, err := s.ReadAt(t.Context(), seg, p[:4000], 6000); err != nil || !bytes.Equal(p[:4000], log[6000:]) {
		t.Errorf("after the corrupt block: %v", err)
	}
	for i, c := range must(s.Chunks(t.Context(), nil, seg, 0, seg.Size)) {
		if c.Verified != (i != 5) || (c.Mismatch == nil) != c.Verified {
			t.Errorf("chunk %d: verified %v, mismatch %v", i, c.Verified, c.Mismatch)
		}
	}
	s.Reject(seg, 5400, 200, errors.New("wrong CRC"))
	store.Corrupt(s.Object(seg), 5500)
	if got := must(readAll(t, s, seg)); !bytes.Equal(got[0], log) {
		t.Error("wrong log after the repair")
	}
}

func TestRejectEvictsUnverifiedChunk(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{Layout: Local})
	seg, log := upload(t, s, 0, 1000)
	store.Corrupt(s.Object(seg), 10)
	if c := must(s.Chunks(t.Context(), nil, seg, 0, 1000))[0]; c.Verified {
		t.Error("a chunk without a checksum is called verified")
	}
	store.Corrupt(s.Object(seg), 10)
	wantCorrupt(t, s.Reject(seg, 0, 100, errors.New("wrong CRC")), s.Object(seg))
	if got := must(readAll(t, s, seg)); !bytes.Equal(got[0], log) {
		t.Error("the rejected chunk is still cached")
	}
}

func TestManifestOfAnotherSegment(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{})
	a, _ := upload(t, s, 0, 500)
	b, _ := upload(t, s, 1, 500)
	text, _ := store.Bytes(s.stem(a) + manifestSuffix)
	store.Set(s.stem(b)+manifestSuffix, text)
	_, err := readAll(t, s, b)
	wantCorrupt(t, err, s.stem(b)+manifestSuffix)
	a.Size--
	_, err = readAll(t, s, a)
	wantCorrupt(t, err, s.stem(a)+manifestSuffix)
}

func TestKeys(t *testing.T) {
	_, keys := goldenFS(t)
	store := storetest.New()
	seg, _ := upload(t, open(t, store, variant("encrypted", keys, 0)), 0, 500)
	_, err := readAll(t, open(t, store, Options{}), seg)
	logtest.WantError(t, err, ErrNoKey, `"test"`, seg.ID.String())
	if errors.Is(err, record.ErrCorrupt) {
		t.Error("a missing key is reported as corruption")
	}
	if _, err := ParseKeyPair(nil, []byte("secret")); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("invalid private key: %v", err)
	}
	for _, o := range []Options{{EncryptWith: "other", Keys: keys}, {Layout: Local, Compress: true}, {ChunkSize: -1}, {CustomFields: []string{"SIZE"}}} {
		if _, err := New(store, o); err == nil {
			t.Errorf("accepted %+v", o)
		}
	}
}

func TestCompressionHeuristic(t *testing.T) {
	for _, codec := range []record.Codec{record.None, record.Gzip} {
		s := open(t, storetest.New(), Options{Compress: true, CompressionHeuristic: true})
		batch := logtest.Values(t, record.BuilderOptions{Codec: codec}, strings.Repeat("a", 1000))
		seg, f, _ := sample(0, len(batch))
		f.Log = bytes.NewReader(batch)
		must(s.Upload(t.Context(), seg, f))
		if got := must(s.Format(t.Context(), seg)); got.Compressed != (codec == record.None) {
			t.Errorf("codec %v: %+v", codec, got)
		}
	}
}

func TestUploadRejectsCorruptInput(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{})
	seg, f, log := sample(0, 500)
	bad := f
	bad.OffsetIndex = append(slices.Clone(f.OffsetIndex), f.OffsetIndex...)
	_, err := s.Upload(t.Context(), seg, bad)
	logtest.WantError(t, err, record.ErrCorrupt, "offset index")

	store.SetHook(func(storetest.Request) storetest.Fault { log[7]++; return storetest.Fault{} })
	_, err = s.Upload(t.Context(), seg, f)
	logtest.WantError(t, err, record.ErrCorrupt, "changed during the upload")
	if keys := store.Keys(""); len(keys) > 0 {
		t.Errorf("stored %v", keys)
	}
}

func TestList(t *testing.T) {
	for _, layout := range []Layout{Aiven, Local} {
		store := storetest.New()
		s := open(t, store, Options{Layout: layout, Prefix: "a/"})
		upload(t, open(t, store, Options{Layout: layout, Prefix: "a/nested/"}), 0, 10)
		first, _ := upload(t, s, 0, 10)
		second, _ := upload(t, s, 1, 10)
		last := s.stem(second) + layout.suffixes()[len(layout.suffixes())-1]
		store.Remove(last)
		for _, key := range []string{"a/notes", s.stem(first) + ".tmp", strings.Replace(s.Object(first), "/0000", "/", 1)} {
			store.Set(key, nil)
		}
		var list []Listed
		others := 0
		err := s.ListWithOthers(t.Context(), func(l Listed) error { list = append(list, l); return nil }, func(objectstore.Object) { others++ })
		if err != nil || len(list) != 2 || others != 3+len(list[0].Objects) || !list[0].Complete || list[0].Segment.ID != first.ID ||
			list[1].Complete || list[1].Committed() || !slices.Equal(list[1].Missing, []string{last}) {
			t.Errorf("layout %d: %+v, %d others, error %v", layout, list, others, err)
		}
	}
}
