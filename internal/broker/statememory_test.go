package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// wantShortOf checks that health warns of a kind of state, and names the client.
func wantShortOf(t *testing.T, b *Broker, kind statebudget.Kind) {
	t.Helper()
	list := b.health().Problems
	warns := func(p problem.Problem) bool {
		return p.Code == problem.MemoryShort && strings.HasPrefix(p.Cause, kind.String()) && strings.Contains(p.Cause, "User:ANONYMOUS")
	}
	if !slices.ContainsFunc(list, warns) {
		t.Errorf("health does not name %s and their creator: %v", kind, list)
	}
}

func TestThrowawayTransactionalIDsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		w := startWithHeap(t, disk, 2<<20)
		c := w.dial(t)
		call[*kmsg.FindCoordinatorResponse](c, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "x", CoordinatorType: 1})
		time.Sleep(time.Second)
		initialize := func(i int) int16 {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = new(fmt.Sprint(i, strings.Repeat("x", 1000))), 60_000
			return call[*kmsg.InitProducerIDResponse](c, 4, req).ErrorCode
		}
		count := 0
		for count < 1000 && initialize(count) == 0 {
			count++
		}
		wantShortOf(t, w.Broker, statebudget.TransactionalIDs)
		check := func() {
			t.Helper()
			if got, want := []int16{initialize(count), initialize(0)}, []int16{kerr.CoordinatorNotAvailable.Code, 0}; !slices.Equal(got, want) {
				t.Errorf("a new ID and an existing one: got errors %v, want %v", got, want)
			}
		}
		check()

		stop(t, w.Broker)
		c = startWithHeap(t, disk, 2<<20).dial(t)
		time.Sleep(time.Second)
		check()
	})
}

func TestThrowawayShareGroupsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := startWithHeap(t, vfs.NewMem(), 16<<20)
		c := w.dial(t)
		c.create("t", 20)
		call[*kmsg.FindCoordinatorResponse](c, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		time.Sleep(time.Second)
		account := w.pools.State.Account(statebudget.ShareState)
		account.Add(account.Limit() - 100<<10)
		isAssigned := func(i int) bool {
			t.Helper()
			req := &kmsg.ShareGroupHeartbeatRequest{GroupID: fmt.Sprint(i), MemberID: "m", SubscribedTopicNames: []string{"t"}}
			resp := call[*kmsg.ShareGroupHeartbeatResponse](c, 1, req)
			if resp.ErrorCode != 0 {
				t.Fatalf("group %d: got error %d", i, resp.ErrorCode)
			}
			return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
		}
		count := 0
		for count < 100 && isAssigned(count) {
			count++
		}
		if count == 0 || count == 100 || !isAssigned(0) {
			t.Fatalf("%d groups got partitions, and the first has them still: %t", count, isAssigned(0))
		}
		wantShortOf(t, w.Broker, statebudget.ShareState)

		account.Add(-100 << 10)
		time.Sleep(5 * time.Second)
		isAssigned(count) // a heartbeat starts the retry, but does not wait for it
		time.Sleep(5 * time.Second)
		if !isAssigned(count) {
			t.Error("the rejected group gets no partitions although there is room")
		}
	})
}
