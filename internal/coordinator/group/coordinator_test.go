package group

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// An emptyLog has no records to replay and discards appended batches.
type emptyLog struct {
	mu  sync.Mutex
	end int64
}

func (l *emptyLog) Append(_ context.Context, _ topic.Partition, _ int32, batch []byte, _ coordinator.AppendOptions) (coordinator.Appended, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	base := l.end
	l.end += int64(record.Batch(batch).Count())
	return coordinator.Appended{First: base}, nil
}

func (l *emptyLog) AwaitCommitted(context.Context, topic.Partition) error { return nil }

func (l *emptyLog) Replay(context.Context, topic.Partition, func(record.Batch) error) error {
	return nil
}

// sevens is a fake source of randomness that returns only the byte 0x77.
type sevens struct{}

func (sevens) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 0x77
	}
	return len(b), nil
}

func joinFirst(ctx context.Context, c *Coordinator, group string) *JoinResponse {
	return c.Join(ctx, &JoinRequest{
		Group: group, ClientID: "c", SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: consumerType, Protocols: []Protocol{{Name: "range", Metadata: subscriptionTo("t")}},
	})
}

// newEmpty returns a coordinator that has loaded a single, empty partition.
func newEmpty(t *testing.T, o Options) *Coordinator {
	t.Helper()
	o.Config, o.Log = DefaultConfig(), &emptyLog{}
	o.Partitions = func() int32 { return 1 }
	if o.Metadata == nil {
		o.Metadata = func() *metadata.Image { return metadata.NewImage("") }
	}
	c := New(o)
	t.Cleanup(c.Close)
	c.Lead(0, 0)
	synctest.Wait()
	return c
}

// Without a logger or a source of randomness in its options, a coordinator works and generates distinct member IDs.
func TestCoordinatorDefaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newEmpty(t, Options{})
		a, b := joinFirst(t.Context(), c, "g"), joinFirst(t.Context(), c, "h")
		if a.Err != nil || b.Err != nil || a.MemberID == b.MemberID {
			t.Errorf("got %+v and %+v", a, b)
		}
	})
}

// The unique part of a member ID comes from Options.Random.
func TestCoordinatorRandom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newEmpty(t, Options{Random: func(int32) io.Reader { return sevens{} }})
		if r := joinFirst(t.Context(), c, "g"); r.Err != nil || !strings.HasSuffix(r.MemberID, "-777777777777") {
			t.Errorf("got %+v", r)
		}
	})
}

// Membership requests need a group ID, but offset commits do not. All requests need __consumer_offsets to exist.
func TestCoordinatorRejections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newEmpty(t, Options{})
		if r := joinFirst(t.Context(), c, ""); r.Err != ErrInvalidGroupID {
			t.Errorf("join: got %v", r.Err)
		}
		if r := c.Sync(t.Context(), &SyncRequest{}); r.Err != ErrInvalidGroupID {
			t.Errorf("sync: got %v", r.Err)
		}
		if _, err := c.Leave(t.Context(), "", []LeavingMember{{}}); err != ErrInvalidGroupID {
			t.Errorf("leave: got %v", err)
		}
		if errs, err := c.Commit(t.Context(), &CommitRequest{Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t"}}}); err != nil || errs[0] != nil {
			t.Errorf("commit: got %v, %v", errs, err)
		}
		count := int32(0)
		c.o.Partitions = func() int32 { return count }
		if _, err := c.Fetch(t.Context(), &FetchRequest{Group: "g"}); err != ErrCoordinatorNotAvailable {
			t.Errorf("fetch without a topic: got %v", err)
		}
	})
}

// A join whose context ends while it waits fails with an error that makes the client look up the coordinator again.
func TestCoordinatorCanceledJoin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newEmpty(t, Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // shorter than the initial rebalance delay
		defer cancel()
		if r := joinFirst(ctx, c, "g"); !errors.Is(r.Err, coordinator.ErrClosed) {
			t.Errorf("got %v", r.Err)
		}
	})
}
