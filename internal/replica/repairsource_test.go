package replica

import (
	"errors"
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

func TestMergeSources(t *testing.T) {
	has := func(offsets ...int64) commitlog.RepairSource {
		var set []byte
		for _, offset := range offsets {
			b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
			wantError(t, b.Append(record.Record{Offset: offset}), nil)
			set = append(set, b.Build()...)
		}
		return func(int64) ([]byte, error) { return set, nil }
	}
	fails := func(err error) commitlog.RepairSource { return func(int64) ([]byte, error) { return nil, err } }
	compacted := false
	f := func(want string, replicas ...commitlog.RepairSource) {
		t.Helper()
		set, err := mergeSources(replicas, compacted)(1)
		got := "batches"
		for b := range record.Batches(set) {
			got += fmt.Sprint(" ", b.BaseOffset())
		}
		corrupt, lost := errors.AsType[*segment.CorruptError](err)
		if lost {
			got = fmt.Sprint("lost below ", corrupt.End)
		} else if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("batches 1 2", has(3), has(1, 2, 4))
	f("batches 1", fails(errNoResponse), has(1))
	f("lost below 3", has(5), fails(lacksUpTo(1, 3)), fails(lacksUpTo(1, 0)))
	f(errNoResponse.Error(), fails(errNoResponse), has(), has(3))
	f(errNotCommitted.Error(), has(), has(3))
	compacted = true
	f("batches 3 5", has(5), has(3, 5), fails(lacksUpTo(1, 2)))
	f("batches 1", has(3), has(1))
	f(errNoResponse.Error(), has(3), fails(errNoResponse))
}
