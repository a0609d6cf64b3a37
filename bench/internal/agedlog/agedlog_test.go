package agedlog

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func sampleLog() Log {
	return Log{Partition: 7, Bases: []int64{0, 21}, End: 40, Keys: 5, Written: time.UnixMilli(1e12)}
}

func readFile(t *testing.T, l Log, base int64, suffix string) []byte {
	t.Helper()
	files := l.Files()
	b, err := io.ReadAll(files[slices.IndexFunc(files, func(f File) bool { return f.Name == FileName(base, suffix) })].Contents)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBatchMatchesBuilder(t *testing.T) {
	l, value := sampleLog(), make([]byte, valueSize)
	value[3] = 7
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: 13, LeaderEpoch: new(int32)})
	if err := b.Append(record.Record{Offset: 13, Timestamp: l.timestamp(13), Key: []byte{7: 3}, Value: value}); err != nil {
		t.Fatal(err)
	}
	got, want := l.AppendBatch(nil, 13), b.Build()
	if !bytes.Equal(got, want) || len(got) != BatchSize {
		t.Errorf("got %x, want %x", got, want)
	}
}

// TestIndexes builds the indexes from the batches by the rule of Kafka's LogSegment.
func TestIndexes(t *testing.T) {
	l, be := sampleLog(), binary.BigEndian
	for _, base := range l.Bases {
		var offsets, times []byte
		log, position, indexed := readFile(t, l, base, ".log"), 0, 0
		for b, err := range record.Batches(log) {
			if err != nil {
				t.Fatal(err)
			}
			relative, due := uint32(b.LastOffset()-base), position-indexed > 4096
			if due {
				offsets, indexed = be.AppendUint32(be.AppendUint32(offsets, relative), uint32(position)), position
			}
			position += b.Size()
			if due || position == len(log) {
				times = be.AppendUint32(be.AppendUint64(times, uint64(b.MaxTimestamp())), relative)
			}
		}
		for suffix, want := range map[string][]byte{".index": offsets, ".timeindex": times} {
			got := readFile(t, l, base, suffix)
			if !bytes.Equal(got, want) {
				t.Errorf("%s: got %x, want %x", FileName(base, suffix), got, want)
			}
		}
	}
}

func TestVerify(t *testing.T) {
	l := sampleLog()
	log := readFile(t, l, 21, ".log")
	f := func(name string, fetched []byte, want int64, valid bool) {
		t.Helper()
		got, err := l.Verify(fetched, 21)
		if got != want || (err == nil) != valid {
			t.Errorf("%s: got offset %d and error %v, want offset %d and valid=%v", name, got, err, want, valid)
		}
	}
	f("whole segment", log, 40, true)
	f("incomplete last batch", log[:len(log)-1], 39, true)
	f("missing batch", log[BatchSize:], 21, false)
	log[2*BatchSize+500] ^= 1
	f("bit flip", log, 23, false)
	l.Partition++
	f("other partition", log, 21, false)
}
