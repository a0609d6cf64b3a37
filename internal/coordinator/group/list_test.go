package group

import (
	"context"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

// A stuckLog blocks each append for two minutes, long enough for leadership to move, and then fails it.
type stuckLog struct{ emptyLog }

func (*stuckLog) Append(_ context.Context, _ topic.Partition, _ int32, _ []byte, _ coordinator.AppendOptions) (coordinator.Appended, error) {
	time.Sleep(2 * time.Minute)
	return coordinator.Appended{}, coordinator.ErrUncertain
}

// Java's admin client does not retry ListGroups after NOT_COORDINATOR.
func TestListWhileAPartitionMoves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := New(Options{Config: DefaultConfig(), Log: &stuckLog{}, Partitions: func() int32 { return 1 }, Metadata: func() *metadata.Image { return metadata.NewImage("") }})
		defer c.Close()
		c.Lead(0, 0)
		synctest.Wait()
		go joinFirst(t.Context(), c, "g")
		go func() {
			time.Sleep(time.Minute)
			c.Resign(0, 1)
		}()
		time.Sleep(30 * time.Second) // virtual time; the group's record is still being written
		began := time.Now()
		if _, err := c.List(t.Context()); err != nil || time.Since(began) == 0 {
			t.Errorf("List returns %v after %v, want nil when the partition moves", err, time.Since(began))
		}
	})
}

func TestPlantedInList(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a moved partition fails the list", Changes: [][3]string{{"coordinator.go", "err := c.runtime.ListingError(p, err); ", ""}}},
	}, regexp.MustCompile(`List returns .*`), "-test.run=TestListWhileAPartitionMoves")
}

// A slowLog never finishes loading its odd partitions.
type slowLog struct{ emptyLog }

func (*slowLog) AwaitCommitted(ctx context.Context, p topic.Partition) error {
	if p.Partition%2 == 1 {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestListHasTheLoadedGroupsWhileOthersLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const partitions = 20
		c := New(Options{Config: DefaultConfig(), Log: &slowLog{}, Partitions: func() int32 { return partitions }, Metadata: func() *metadata.Image { return metadata.NewImage("") }})
		defer c.Close()
		for p := range int32(partitions) {
			c.Lead(p, 0)
		}
		stored := 0
		for i := range 40 {
			if _, err := c.Commit(t.Context(), &CommitRequest{Group: longName(i), Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t"}}}); err == nil {
				stored++
			}
		}
		began := time.Now()
		list, err := c.List(t.Context())
		if err != coordinator.ErrLoading || stored == 0 || len(list) != stored || time.Since(began) > 5*time.Second {
			t.Errorf("got %d of %d groups and %v after %v", len(list), stored, err, time.Since(began))
		}
	})
}
