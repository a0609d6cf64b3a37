package mirror

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

func TestFetchSize(t *testing.T) {
	row := func(memory, bytesPerSecond int64, want int) {
		scenario(t, fmt.Sprint(memory, bytesPerSecond), func(f *fixture) {
			f.l.poll() // the source has two brokers
			f.l.configureFetchers(&mirroring.Definition{MemoryBytes: memory, BytesPerSecond: bytesPerSecond})
			wantEqual(f.T, f.l.source.Follow.Leader(1, 0).(limitedLeader).limit(), want)
		})
	}
	row(6<<20, 0, 1<<20)
	row(6<<20, 1<<20, 1<<19)
	row(0, 1, fetchBytesMin)
	row(math.MaxInt64, 0, 1<<30)
}

func TestLargeChangesAreSplit(t *testing.T) {
	scenario(t, "partitions", func(f *fixture) {
		all, err := f.l.commitPartitions(f.Context(), make([]mirrorstate.PartitionChange, changesMax+1))
		f.must(err)
		wantText(f.T, []any{all, len(f.changes[0].Partitions), len(f.changes[1].Partitions)}, "[true,4000,1]")
	})
	scenario(t, "topics", func(f *fixture) {
		large := mirrorstate.SourceTopic{Epochs: make([]int32, changesMax/2-2)}
		f.must(f.l.commitTopics(f.Context(), []mirrorstate.SourceTopic{large, large, large}, false, nil))
		wantText(f.T, []int{len(f.changes[0].Sync), len(f.changes[1].Sync)}, "[2,1]")
	})
}

func TestManagerWithoutMirrorsDoesNotStart(t *testing.T) {
	m := NewManager(Options{})
	defer m.Close()
	img, delta, err := metadata.NewImage("").Apply([]metadata.Record{brokerRecord(1)}, 0, 1)
	wantText(t, err, "")
	m.Apply(delta)
	current, _, _ := m.current()
	wantEqual(t, current, img)
	wantEqual(t, m.mu.started, false)
}

func TestAccessProblems(t *testing.T) {
	scenario(t, "a lasting failure is a warning", func(f *fixture) {
		f.mirror.Quotas = true
		f.store()
		sourceDown(f)
		f.l.syncAccessIfCoordinator()
		wantText(f.T, f.l.m.Problems(), "severity:notice...cannot copy quotas")
		time.Sleep(stallMax)
		f.l.syncAccessIfCoordinator()
		wantText(f.T, f.l.m.Problems(), "severity:warning...cannot copy quotas")
		both(failedOver, closed)(f)
		wantText(f.T, f.l.m.Problems(), "")
	})
}

// Broker 1 leads the partition, but broker 2 is the only unfenced one, and therefore coordinates the mirror.
func TestOnlyCoordinatorReportsWholeMirror(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){"paused": paused, "restoring": restoring} {
		scenario(t, name, func(f *fixture) {
			f.apply(brokerRecord(2), &metadata.RegisterBrokerRecord{BrokerID: 1, Fenced: true})
			prepare(f)
			wantText(f.T, f.l.m.Problems(), "")
		})
	}
}
