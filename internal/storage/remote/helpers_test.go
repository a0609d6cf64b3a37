package remote

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func open(t testing.TB, store objectstore.Store, o Options) *Storage {
	s := must(New(store, o))
	t.Cleanup(s.Close)
	return s
}

// goldenFS has the LocalTieredStorage folder in /g/remote and Aiven's buckets in /g/VARIANT.
func goldenFS(t testing.TB) (vfs.FS, map[string]KeyPair) {
	fsys := vfs.NewMem()
	golden.UnpackIf(t, fsys, "/g", golden.TieredSet, func(name string) bool { return strings.Contains(name, "remote/") })
	golden.Unpack(t, fsys, "/g", golden.AivenSet)
	pair := must(ParseKeyPair(must(vfs.ReadFile(fsys, "/g/keys/test-public.pem", 1<<20)), must(vfs.ReadFile(fsys, "/g/keys/test-private.pem", 1<<20))))
	return fsys, map[string]KeyPair{"test": pair}
}

func variant(name string, keys map[string]KeyPair, chunkSize int) Options {
	o := Options{ChunkSize: chunkSize, Keys: keys, Compress: strings.Contains(name, "zstd")}
	if strings.Contains(name, "encrypted") {
		o.EncryptWith = "test"
	}
	return o
}

// sample returns segment n of a log whose segments have 1,000 offsets and the given size. The log is not made of
// batches. The offset index has an entry for each 100 bytes of the first 100,000.
func sample(n, size int) (*Segment, Files, []byte) {
	log := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(n)}).Read(log[:size/2])
	start := int64(1000 * n)
	seg := &Segment{Partition: Partition{"my-topic", uuid.UUID{1}, 3}, ID: uuid.UUID{2, byte(n)}, Start: start, End: start + 999,
		MaxTimestamp: 77, EventTimestamp: 78, Size: int64(size), BrokerID: 4, State: CopyFinished, TxnIndexEmpty: true,
		Epochs: []checkpoint.EpochEntry{{Epoch: 2, StartOffset: start}, {Epoch: 10, StartOffset: start + 5}}}
	f := Files{Log: bytes.NewReader(log), LeaderEpochs: checkpoint.EncodeEpochs(seg.Epochs), Outcomes: []Outcome{{9, start + 7, start + 1200, true, false}}}
	for i := 1; i < 1000 && 100*i < size; i++ {
		f.OffsetIndex = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(f.OffsetIndex, uint32(i)), uint32(100*i))
	}
	return seg, f, log
}

func upload(t testing.TB, s *Storage, n, size int) (*Segment, []byte) {
	seg, f, log := sample(n, size)
	seg.Custom = must(s.Upload(t.Context(), seg, f))
	return seg, log
}

func listAll(t testing.TB, s *Storage) (list []Listed) {
	t.Helper()
	if err := s.List(t.Context(), func(l Listed) error { list = append(list, l); return nil }); err != nil {
		t.Fatal(err)
	}
	return list
}

// readAll returns the log and then the indexes.
func readAll(t testing.TB, s *Storage, seg *Segment) (parts [1 + indexKinds][]byte, err error) {
	parts[0] = make([]byte, seg.Size)
	_, err = s.ReadAt(t.Context(), seg, parts[0], 0)
	for kind := IndexKind(0); kind < indexKinds && err == nil; kind++ {
		parts[1+kind], err = s.Index(t.Context(), seg, kind)
	}
	return parts, err
}

func wantCorrupt(t testing.TB, err error, object string) *CorruptError {
	t.Helper()
	e, ok := errors.AsType[*CorruptError](err)
	if !ok || !errors.Is(err, record.ErrCorrupt) || e.Object != object || !strings.Contains(err.Error(), object) {
		t.Fatalf("got %v, want corruption of %s", err, object)
	}
	return e
}
