package remote

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
)

// withoutExtension returns a manifest as the plugin would have written it.
func withoutExtension(text []byte) []byte {
	before, _, _ := bytes.Cut(text, []byte(`,"gregor":`))
	return append(slices.Clone(before), "}}"...)
}

func TestInvalidManifests(t *testing.T) {
	store := storetest.New()
	s := open(t, store, Options{ChunkSize: 100, Compress: true})
	seg, _ := upload(t, s, 0, 250)
	text, _ := store.Bytes(s.stem(seg) + manifestSuffix)
	valid := string(withoutExtension(text))
	must(s.parseManifest([]byte(valid)))
	for _, change := range [][2]string{
		{`"version":"1"`, `"version":"2"`},
		{`"variable"`, `"fixed"`},
		{`"variable"`, `"fixed","transformedChunkSize":9223372036854775807,"finalTransformedChunkSize":1`},
		{`ChunkSize":100`, `ChunkSize":0`},
		{`ChunkSize":100`, `ChunkSize":50`},
		{`100,"originalFileSize":250`, `1,"originalFileSize":2147483647`},
		{`100,"originalFileSize":250`, `2147483647,"originalFileSize":2147483647`},
		{`FileSize":250`, `FileSize":-1`},
		{`"compression":true`, `"compression":false`},
		{`"position":0`, `"position":-1`},
		{`"size":16`, `"size":4000000000`},
		{`"offset":`, `"other":`},
		{`"txnIdxEmpty":true`, `"gregor":{"blockSize":100,"blockCrc32c":"AAAA"}`},
		{`{`, strings.Repeat(" ", maxManifestSize) + `{`},
	} {
		if _, err := s.parseManifest([]byte(strings.Replace(valid, change[0], change[1], 1))); err == nil {
			t.Errorf("accepted %.100q instead of %q", change[1], change[0])
		}
	}
}

// Any objects give a result or an error that names the problem.
func FuzzObjects(f *testing.F) {
	_, keys := goldenFS(f)
	for _, name := range golden.AivenVariants() {
		store := storetest.New()
		s := open(f, store, variant(name, keys, 100))
		seg, _ := upload(f, s, 0, 250)
		log, _ := store.Bytes(s.stem(seg) + logSuffix)
		indexes, _ := store.Bytes(s.stem(seg) + indexesSuffix)
		text, _ := store.Bytes(s.stem(seg) + manifestSuffix)
		f.Add(log, indexes, withoutExtension(text))
		f.Add(log, indexes, append(text, ' ')) // the manifest's checksum does not apply
	}
	f.Fuzz(func(t *testing.T, log, indexes, text []byte) {
		for _, layout := range []Layout{Aiven, Local} {
			store := storetest.New()
			s := open(t, store, Options{Layout: layout, Keys: keys})
			seg, _, _ := sample(0, 250)
			for i, suffix := range layout.suffixes() {
				store.Set(s.stem(seg)+suffix, [][]byte{log, indexes, text, nil, nil, nil}[i])
			}
			_, _, describeErr := s.Describe(t.Context(), listAll(t, s)[0])
			_, readErr := readAll(t, s, seg)
			for _, err := range []error{describeErr, readErr} {
				if err != nil && !errors.Is(err, record.ErrCorrupt) && !errors.Is(err, ErrNoKey) {
					t.Fatal(err)
				}
			}
		}
	})
}

func FuzzIndex(f *testing.F) {
	seg, files, _ := sample(0, 500)
	f.Add(files.OffsetIndex)
	f.Add(files.LeaderEpochs)
	f.Add(make([]byte, txnEntrySize))
	f.Add(encodeSizes([]int64{5, 70_000, 9}))
	f.Add(CustomWithPrefix("a/"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for kind := range IndexKind(indexKinds) {
			if index, err := checkIndex(seg, kind, b); err == nil && kind == OffsetIndex {
				e := corrupt(seg, "", 200, nil)
				e.narrow(seg, index, 300)
				if e.Start < seg.Start || e.Start > e.End || e.End > seg.End {
					t.Fatalf("offsets %d to %d", e.Start, e.End)
				}
			}
		}
		if sizes, err := decodeSizes(b, 3); err == nil && len(sizes) != 3 {
			t.Fatalf("sizes %v", sizes)
		}
		customString(b, prefixTag)
		Aiven.parse(string(b))
		Local.parse(string(b))
	})
}
