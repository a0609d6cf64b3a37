package create

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A fakeLeader serves the log of partition t-0, one batch for each fetch.
type fakeLeader struct {
	batches    map[int64]record.Batch
	start, end int64
	deleted    int64          // the log start offset in fetch responses; the offsets from there to start are lost
	corrupt    map[int64]bool // by offset
	epochEnd   int64
	onFetch    func(offset int64) // may be nil
}

// leaderOf returns a log in which each letter is the value of a record, '.' is a compacted offset and '!' a corrupt one.
// The log starts after the leading offsets that are deleted ('-') or lost ('?').
func leaderOf(letters string) *fakeLeader {
	l := &fakeLeader{batches: map[int64]record.Batch{}, corrupt: map[int64]bool{}, end: int64(len(letters)), epochEnd: -1}
	for i, letter := range letters {
		switch offset := int64(i); letter {
		case '-':
			l.start, l.deleted = offset+1, offset+1
		case '?':
			l.start = offset + 1
		case '!':
			l.corrupt[offset] = true
		case '.':
		default:
			l.batches[offset] = batchOf(offset, letter)
		}
	}
	return l
}

func batchOf(offset int64, letter rune) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
	b.Append(record.Record{Offset: offset, Value: []byte{byte(letter)}})
	batch := record.Batch(b.Build())
	batch.SetLeaderEpoch(0)
	return batch
}

func (l *fakeLeader) Fetch(_ context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	offset := q.Partitions[0].Offset
	if l.onFetch != nil {
		l.onFetch(offset)
	}
	p := replica.ResponsePartition{PartitionID: q.Partitions[0].PartitionID, LogStart: l.deleted, HighWatermark: l.end}
	if offset < l.start || offset > l.end {
		p.Err = commitlog.ErrOffsetOutOfRange
	} else if l.corrupt[offset] {
		p.Err = record.ErrCorrupt
	}
	for ; p.Records == nil && offset < l.end; offset++ {
		p.Records = l.batches[offset]
	}
	return &replica.LeaderResponse{Partitions: []replica.ResponsePartition{p}}, nil
}

func (l *fakeLeader) LogOffsets(context.Context, string, int32, int32) (start, end int64, _ error) {
	return l.start, l.end, nil
}

func (l *fakeLeader) Lookup(context.Context, string, int32, int32, int64) (segment.TimestampOffset, error) {
	return segment.TimestampOffset{Offset: l.end}, nil
}

func (l *fakeLeader) EpochEnd(context.Context, string, int32, int32, int32) (replica.EpochEnd, error) {
	return replica.EpochEnd{End: l.epochEnd}, nil
}

func (*fakeLeader) Close() {}

// newFetcher returns the fetcher of a backup whose cluster has only the partition t-0. It gives up at the first failed request.
func newFetcher(t *testing.T, l *fakeLeader) *fetcher {
	t.Helper()
	repository, err := archive.Open(archive.Options{URL: "s3://bucket/p", Store: storetest.New()})
	if err != nil {
		t.Fatal(err)
	}
	r := &run{Repository: repository, Patience: -1}
	r.metadata = &source.Metadata{Topics: map[string]*source.Topic{"t": {Partitions: []source.Partition{{Leader: 0}}}}}
	if r.writer, err = repository.Begin(t.Context(), archive.Subject{ClusterID: "cluster"}, time.Now()); err != nil {
		t.Fatal(err)
	}
	return &fetcher{r: r, leaders: map[int32]replica.Leader{0: l}}
}

// copied returns a partition into which a log has been copied. Each batch has its own object.
func copied(t *testing.T, letters string) *partition {
	t.Helper()
	l, p := leaderOf(letters), &partition{id: topic.Partition{Topic: "t"}}
	f := newFetcher(t, l)
	for end := l.start; end <= l.end; end++ {
		if err := f.copy(t.Context(), p, end); err != nil {
			t.Fatal(err)
		}
	}
	for i := range p.log.Objects {
		p.log.Objects[i].Key = "earlier"
	}
	return p
}

// manifestWith returns a manifest with the topic t.
func manifestWith(p archive.Partition) *archive.Manifest {
	return &archive.Manifest{ID: "b1", Topics: []*archive.Topic{{Name: "t", Partitions: []*archive.Partition{&p}}}}
}

func wantPrinted(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// wantMention checks that got contains want, and that it is empty if want is.
func wantMention(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("got %q, want %q", got, want)
	}
}
