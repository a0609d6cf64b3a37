package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// play runs commands of TestScripts, one per line. If a line has "->", the text after it must be in the responses.
func (h *harness) play(t *testing.T, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		name, arguments, err := datadriven.ParseLine(command)
		if err != nil {
			t.Fatal(err)
		}
		h.out.Reset()
		h.run(t, &datadriven.TestData{Cmd: name, CmdArgs: arguments})
		h.checkInvariants(t)
		if !strings.Contains(h.out.String(), want) {
			t.Fatalf("%s: got\n%swant %q", command, h.out.String(), want)
		}
	}
}

// A static member joins again with its own member ID, because it has missed the response or has been fenced.
func TestStaticMemberRepeatsItsJoin(t *testing.T) {
	newHarness().play(t, `
		topic add=2
		consumer-heartbeat member=a instance=i topics=t -> a: epoch 2 {t[0 1]}
		consumer-heartbeat member=a instance=i topics=t -> a: epoch 2 {t[0 1]}
		consumer-heartbeat member=a instance=i epoch=7 -> expected epoch 2
		consumer-heartbeat member=a instance=i topics=t -> a: epoch 2 {t[0 1]}
		consumer-heartbeat member=b instance=i topics=t -> still in use
		consumer-heartbeat member=a instance=i epoch=-2 -> a: epoch -2
		consumer-heartbeat member=a instance=i topics=t -> a: epoch 2 {t[0 1]}`)
}

func TestStaticStreamsMemberRepeatsItsJoin(t *testing.T) {
	h := newHarness()
	h.shard.o.Streams.MaxSize = 1
	h.shard.o.Streams.Settings = func(string) streams.Settings { return streams.Settings{SessionTimeout: time.Minute} }
	h.grow("t", 2)
	f := func(id string, want any) {
		t.Helper()
		r := &StreamsRequest{Group: "g",
			MemberID: id, InstanceID: new("i"), ProcessID: new("p"), RebalanceTimeout: new(time.Minute), Owned: streams.Tasks{},
			Topology: streams.NewTopology(0, []streams.Subtopology{{ID: "0", Sources: []string{"t"}}})}
		var got any
		h.step(func(step *coordinator.Step) {
			h.shard.StreamsHeartbeat(step, r, func(resp StreamsResponse) {
				got = resp.Err
				if resp.SendTasks {
					got = fmt.Sprint(len(resp.Member.Assigned), " tasks in epoch ", resp.Member.Epoch)
				}
			})
		})
		if got != want {
			t.Errorf("member %s: got %v, want %v", id, got, want)
		}
	}
	f("a", "2 tasks in epoch 2")
	f("a", "2 tasks in epoch 2")
	f("b", ErrUnreleasedInstanceID)
}

// withClassicMember returns a consumer group that is never downgraded. Its member n uses the consumer protocol and reads
// nothing, and its classic member c reads t in generation 3.
func withClassicMember(t *testing.T) *harness {
	h := newHarness()
	h.cfg.Downgrade = false
	h.play(t, `
		restart
		topic add=1
		consumer-heartbeat member=n instance=i topics=none -> n: epoch 2 {}
		advance 1s
		join member=c session=10s -> generation=3
		sync member=c generation=3 -> [{t [0]}]`)
	return h
}

// Only a classic member sends heartbeats, so they must notice a new partition and compute the delayed assignment.
func TestKAFKA21458(t *testing.T) {
	for _, epoch := range []string{"-1", "-2"} {
		h := withClassicMember(t)
		h.play(t, `
			consumer-heartbeat member=n instance=i epoch=`+epoch+`
			advance 1s
			join member=c
			advance 1s`)
		generation := h.shard.groups["g"].consumer().Epoch
		h.play(t, fmt.Sprintf(`
			sync member=c generation=%d -> [{t [0]}]
			heartbeat member=c generation=%[1]d -> NONE
			topic add=1
			heartbeat member=c generation=%[1]d -> REBALANCE_IN_PROGRESS
			join member=c -> generation=%[2]d
			sync member=c generation=%[2]d -> [{t [0 1]}]
			topic add=1
			heartbeat member=c generation=%[2]d -> NONE
			advance 1s
			heartbeat member=c generation=%[2]d -> REBALANCE_IN_PROGRESS
			join member=c
			sync member=c generation=%[3]d -> [{t [0 1 2]}]`, generation, generation+1, generation+2))
	}
}

// After a failover, a classic member of a consumer group still has its own session timeout.
func TestKAFKA21303(t *testing.T) {
	withClassicMember(t).play(t, `
		restart
		advance 11s -> [g c] tombstone
		consumer-heartbeat member=n epoch=2 -> n: epoch 4`)
}

// A classic group is upgraded before it has chosen a protocol, or while no member supports the chosen one.
func TestKAFKA21467(t *testing.T) {
	newHarness().play(t, `
		topic add=2
		join client=a
		consumer-heartbeat member=n topics=t -> n: epoch`)
	newHarness().play(t, `
		topic add=2
		join client=a protocols=(range:t,sticky:t)
		advance 3s -> protocol=range
		sync member=a-1
		join client=b protocols=sticky:t
		consumer-heartbeat member=n topics=t -> n: epoch`)
}

// A member repeats JoinGroup or SyncGroup while its first request is waiting. Both requests get a response.
func TestKAFKA20938(t *testing.T) {
	newHarness().play(t, `
		join client=a
		join client=b
		advance 6s -> generation=1
		sync as=first member=b-2
		sync as=second member=b-2 -> first: REBALANCE_IN_PROGRESS
		sync member=a-1 -> second: protocol=range
		join as=first member=a-1
		join as=second member=a-1 -> first: REBALANCE_IN_PROGRESS
		join member=b-2 -> second: generation=2`)
}

// The last member that a rebalance waits for is rejected, because the group is full. The rebalance ends at once.
func TestKAFKA21362(t *testing.T) {
	newHarness().play(t, `
		config max-size=2
		join client=a
		join client=b
		advance 6s -> generation=1
		sync member=a-1
		join as=a member=a-1
		join client=c
		join member=b-2 -> a: generation=2`)
}

// A member changes to a regular expression that matches nothing. The other member gets its partitions.
func TestPatternThatMatchesNothing(t *testing.T) {
	newHarness().play(t, `
		topic add=1
		consumer-heartbeat member=a pattern=t
		advance 1s
		consumer-heartbeat member=a epoch=1 -> a: epoch 2 {t[0]}
		advance 1s
		consumer-heartbeat member=b pattern=t -> b: epoch 3 {}
		consumer-heartbeat member=a epoch=2 pattern=none -> {}
		advance 1s
		consumer-heartbeat member=a epoch=2 owned=u-0 -> a: epoch 4
		consumer-heartbeat member=b epoch=3 -> b: epoch 4 {t[0]}`)
}

// Each reset has a higher state epoch, which fences the writes and the delayed resets from before it.
func TestKAFKA20910(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.wantBeat("a", 0, "2 5s [0 1]")
		f.wantErr(f.alter(7), ErrNonEmptyGroup)
		f.wantErr(f.beat("a", -1).Err, nil)
		f.wantErr(f.alter(7), nil)
		f.wantStates("0:7@4 1:-1@2")
		f.c.Lead(0, 1)
		f.wantErr(f.alter(7), nil)
		f.wantStates("0:7@5 1:-1@2")
	})
}

// A join that fails leaves no member in a share group.
func TestFailedShareJoinLeavesNoMember(t *testing.T) {
	runShare(t, func(f *shareFixture) {
		f.wantBeat("a", 0, "2 5s [0 1]")
		f.locked(func() { f.appendErr = coordinator.ErrNotCoordinator })
		f.wantErr(f.beat("b", 0).Err, coordinator.ErrNotCoordinator)
		f.locked(func() { f.appendErr = nil })
		f.wantErr(f.beat("c", 0).Err, nil) // the group has room for two members
	})
}

// An uncommittedLog never finishes loading.
type uncommittedLog struct{ emptyLog }

func (*uncommittedLog) AwaitCommitted(ctx context.Context, _ topic.Partition) error {
	<-ctx.Done()
	return ctx.Err()
}

// A SyncGroup request that reaches a loading coordinator makes the member rejoin.
func TestKAFKA21468(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newHarness()
		c := New(Options{Config: h.cfg, Log: &uncommittedLog{}, Partitions: h.shard.o.Partitions, Metadata: h.shard.o.Metadata})
		defer c.Close()
		c.Lead(0, 0)
		if err := c.Sync(t.Context(), &SyncRequest{Group: "g", MemberID: "a"}).Err; err != ErrRebalanceInProgress {
			t.Errorf("got %v, want %v", err, ErrRebalanceInProgress)
		}
	})
}
