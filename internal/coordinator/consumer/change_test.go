package consumer

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// newRevoking returns a group in which member a must revoke two of four partitions for member b.
func newRevoking(t *testing.T) *fixture {
	f := newFixture(t, 4, 1)
	f.joinStatic("a", "i", "t0")
	f.join("b", "t0")
	f.send("a", nil, nil)
	f.wantMember("a", "2 Unrevoked t0[0 1] revoking t0[2 3]")
	return f
}

// TestRebalance checks the records and epochs of a join and a leave, step by step, against those that Kafka produces.
func TestRebalance(t *testing.T) {
	f := newFixture(t, 4)
	f.join("a", "t0")
	f.wantRecords("5:a 3 7:a 6 8:a")
	f.wantMember("a", "2 Stable t0[0 1 2 3]")

	f.join("b", "t0")
	f.wantRecords("5:b 3 7:a 7:b 6 8:b")
	f.wantMember("b", "3 Unreleased none")

	f.send("a", nil, nil)
	f.wantRecords("8:a")
	f.wantMember("a", "2 Unrevoked t0[0 1] revoking t0[2 3]")

	f.send("a", ofT0(0, 1), nil)
	f.wantMember("a", "3 Stable t0[0 1]")
	f.want("reconciled before b's heartbeat", f.Reconciled(), false)

	f.send("b", nil, nil)
	f.wantMember("b", "3 Stable t0[2 3]")
	f.want("reconciled", f.Reconciled(), true)

	f.send("b", ofT0(2, 3), withTopics("t0"))
	f.wantRecords("")

	f.leave("a")
	f.wantRecords("-8:a -7:a -5:a 3")
	f.wantEpochs(4, 3)

	f.send("b", nil, nil)
	f.wantRecords("7:b 6 8:b")
	f.wantMember("b", "4 Stable t0[0 1 2 3]")
	f.want("assignment epochs", fmt.Sprint(epochsOf(f.Member("b").Assigned)), "[4 4 3 3]")

	f.leave("b")
	f.wantRecords("-8:b -7:b -5:b 3 6")
	f.wantEpochs(5, 5)
}

func TestPartitionsAreWithheldUntilRevoked(t *testing.T) {
	f := newRevoking(t)
	for _, owned := range []Assignment{nil, ofT0(0, 1, 2, 3), ofT0(0, 1, 3)} {
		f.send("a", owned, nil)
		f.wantRecords("")
		f.send("b", ofT0(), nil)
		f.wantMember("b", "3 Unreleased none")
	}
	progress := func() [2]bool { return [2]bool{f.CanProgress(f.Member("a")), f.CanProgress(f.Member("b"))} }
	f.want("members that can progress before the revocation", progress(), [2]bool{true, false})
	f.want("held by a", format(f.Member("a").Held()), "t0[0 1 2 3]")
	f.acknowledge("a")
	f.want("members that can progress after the revocation", progress(), [2]bool{false, true})
	f.acknowledge("b")
	f.want("members that can progress at the end", progress(), [2]bool{false, false})
}

// A member that does not own the partitions outside its target, for example after a rejoin, skips the revocation.
func TestRevocationIsSkippedForUnownedPartitions(t *testing.T) {
	f := newFixture(t, 4)
	f.join("a", "t0")
	f.join("b", "t0")
	f.send("a", ofT0(), nil)
	f.wantMember("a", "3 Stable t0[0 1]")
}

// If the target changes back during a revocation, the member must still confirm it, and then gets the partitions again.
func TestRevokedPartitionsReturnToTheirOwner(t *testing.T) {
	f := newRevoking(t)
	f.leave("b")
	f.send("a", ofT0(0, 1, 2, 3), nil)
	f.wantMember("a", "2 Unrevoked t0[0 1] revoking t0[2 3]")
	f.acknowledge("a")
	f.wantMember("a", "4 Stable t0[0 1 2 3]")
	f.want("assignment epochs", fmt.Sprint(epochsOf(f.Member("a").Assigned)), "[2 2 4 4]")
}

func TestFencingReleasesPartitions(t *testing.T) {
	f := newRevoking(t)
	f.leave("a")
	f.send("b", nil, nil)
	f.wantMember("b", "4 Stable t0[0 1 2 3]")
	f.want("member of the fenced instance", f.Static("i"), (*Member)(nil))
}

func TestAcceptsEpoch(t *testing.T) {
	c := Current{Epoch: 7, PreviousEpoch: 5, Assigned: ofT0(0, 1)}
	f := func(epoch int32, owned Assignment, want bool) {
		t.Helper()
		if got := c.Accepts(epoch, owned); got != want {
			t.Errorf("state %d, epoch %d, owned %v: got %t, want %t", c.State, epoch, owned, got, want)
		}
	}
	f(7, nil, true)
	f(7, ofT0(2), true)
	f(8, ofT0(0), false)
	f(6, ofT0(0), false)
	f(4, ofT0(0), false)
	// The previous epoch is valid only with a reported subset of the assigned partitions.
	f(5, ofT0(0, 1), true)
	f(5, ofT0(), true)
	f(5, ofT0(1, 2), false)
	f(5, nil, false)
	c.Epoch = EpochStaticLeave
	f(5, ofT0(0), false)
	c.Epoch, c.State = 7, Unreleased+1
	f(7, nil, false)
}

// An offset commit may use any epoch since the member received the partition, even while it is revoking it (KIP-1251).
func TestHeldSince(t *testing.T) {
	c := Current{Epoch: 7, Assigned: ofT0(0).WithEpoch(5), Revoking: ofT0(1).WithEpoch(3)}
	f := func(index, epoch int32, want bool) {
		t.Helper()
		if got := c.HeldSince(ofT0(index)[0].Partition, epoch); got != want {
			t.Errorf("partition %d since epoch %d: got %t, want %t", index, epoch, got, want)
		}
	}
	f(0, 4, false)
	f(0, 5, true)
	f(0, 6, true)
	f(1, 2, false)
	f(1, 3, true)
	f(2, 7, false)
}

func TestMemberChangesThatBumpTheEpoch(t *testing.T) {
	check := func(update func(*Metadata), records string) {
		t.Helper()
		f := newFixture(t, 1, 1)
		f.join("a", "t0")
		f.send("a", nil, update)
		f.wantRecords(records)
	}
	check(withTopics("t0", "t0"), "")
	check(func(m *Metadata) { m.ClientID, m.ClientHost, m.Rack = "c", "/h", new("r") }, "5:a")
	check(func(m *Metadata) { m.RebalanceTimeout = time.Minute }, "5:a")
	check(func(m *Metadata) { m.Assignor = new(Uniform) }, "5:a") // the group already uses it
	check(func(m *Metadata) { m.Assignor = new(Range) }, "5:a 3 6 8:a")
	check(withTopics("t0", "t1"), "5:a 3 7:a 6 8:a")
	check(withTopics("t0", "missing"), "5:a 3 6 8:a")
	check(withPattern("t.*"), "5:a") // not resolved yet
}

func TestTopicChangesThatBumpTheEpoch(t *testing.T) {
	f := newFixture(t, 1)
	f.join("a", "t0", "t2")
	check := func(want string, sizes ...int) {
		t.Helper()
		f.setTopics(sizes...)
		f.converge()
		f.wantMember("a", want)
	}
	check("2 Stable t0[0]", 1, 5) // t1 is not subscribed
	check("3 Stable t0[0 1]", 2, 5)
	check("4 Stable t0[0 1]t2[0]", 2, 5, 1)
	check("5 Stable t0[0 1]", 2)

	// Loading the group does not bump the epoch, unless a topic has changed in the meantime.
	f.Group = replay(t, f.log)
	check("5 Stable t0[0 1]", 2)
	f.Group = replay(t, f.log)
	check("6 Stable t0[0 1 2]", 3)
}

func TestAssignmentInterval(t *testing.T) {
	f := newFixture(t, 2)
	f.in.Interval = time.Second
	f.join("a", "t0")
	f.in.NowMs += 999
	f.join("b", "t0")
	f.wantRecords("5:b 3 8:b")
	f.wantMember("b", "2 Stable none")
	f.in.NowMs++
	f.acknowledge("b")
	f.wantEpochs(3, 3)

	// A clock that moves backward, for example after a failover, does not delay the assignment.
	f.in.NowMs -= time.Hour.Milliseconds()
	f.leave("b")
	f.acknowledge("a")
	f.wantEpochs(4, 4)

	// The first member of an emptied group does not wait either.
	f.leave("a")
	f.join("c", "t0")
	f.wantMember("c", "6 Stable t0[0 1]")
}

// A member revokes the partitions of a topic as soon as it unsubscribes, without waiting for the next target.
func TestUnsubscribeBeforeNextTarget(t *testing.T) {
	newGroup := func() *fixture {
		f := newFixture(t, 2, 1)
		f.in.Interval = time.Second
		f.join("a", "t0", "t1")
		return f
	}
	f := newGroup()
	f.send("a", nil, withTopics("t0"))
	f.wantMember("a", "2 Unrevoked t0[0 1] revoking t1[0]")
	f.send("a", nil, withTopics())
	f.wantMember("a", "2 Unrevoked none revoking t0[0 1]t1[0]")
	f.acknowledge("a")
	f.wantMember("a", "2 Stable none") // the stale target does not bring the partitions back

	f = newGroup()
	f.send("a", ofT0(0, 1), withTopics("t0"))
	f.wantMember("a", "2 Stable t0[0 1]")

	f = newGroup()
	f.send("a", nil, withTopics("t0", "t1", "t2"))
	f.wantRecords("5:a 3")
}

func TestAssignorVotes(t *testing.T) {
	f := newFixture(t, 1, 1)
	vote := func(id string, assignor *string, want, targets string) {
		t.Helper()
		f.send(id, nil, func(m *Metadata) { m.Topics, m.Assignor = []string{"t0", "t1"}, assignor })
		f.want("assignor", f.Assignor(f.in.Assignors), want)
		f.want("target of a", format(f.Member("a").Target), targets)
	}
	vote("a", nil, Uniform, "t0[0]t1[0]")
	vote("b", nil, Uniform, "t0[0]")
	vote("b", new(Range), Range, "t0[0]t1[0]")
	vote("a", new(Uniform), Uniform, "t0[0]") // on a tie, the first configured assignor wins
	vote("c", new(Range), Range, "t0[0]t1[0]")
	f.want("assignor if range is no longer configured", f.Assignor([]string{Uniform}), Uniform)
}

func TestStaticMemberRestartsWithoutRebalance(t *testing.T) {
	f := newRevoking(t)
	f.converge()
	f.change(func(c *Change) { c.LeaveStatic(f.Member("a")) })
	f.wantRecords("8:a")
	f.wantMember("a", "-2 Stable t0[0 1]")
	f.acknowledge("b")
	f.wantRecords("")

	f.rejoinStatic("a2", "i")
	f.wantRecords("-8:a -7:a -5:a 5:a2 7:a2 8:a2 8:a2")
	f.wantMember("a2", "3 Stable t0[0 1]")
	f.want("assignment epochs", fmt.Sprint(epochsOf(f.Member("a2").Assigned)), "[0 0]")
	f.want("member of the instance", f.Static("i").ID, "a2")
	f.wantEpochs(3, 3)

	f.rejoinStatic("a2", "i") // the client may reuse its member ID
	f.wantMember("a2", "3 Stable t0[0 1]")
}

// A static member that leaves releases the partitions that it was revoking, and keeps the others reserved.
func TestStaticMemberLeavesDuringRebalance(t *testing.T) {
	f := newRevoking(t)
	f.change(func(c *Change) { c.LeaveStatic(f.Member("a")) })
	f.acknowledge("b")
	f.wantMember("b", "3 Stable t0[2 3]")

	f.join("c", "t0")
	f.join("d", "t0")
	f.acknowledge("b")
	f.acknowledge("b")
	f.acknowledge("c")
	f.acknowledge("d")
	f.want("partitions of c and d", format(f.Member("c").Assigned.union(f.Member("d").Assigned)), "t0[3]")

	f.rejoinStatic("a2", "i")
	f.wantMember("a2", "5 Stable t0[0]")
	f.converge()
}

func TestStaticMemberTakesIDOfAnotherMember(t *testing.T) {
	f := newRevoking(t)
	f.converge()
	f.rejoinStatic("b", "i")
	f.want("size", f.Size(), 1)
	f.wantMember("b", "4 Stable t0[0 1 2 3]")
}

func TestRegularExpressionLifecycle(t *testing.T) {
	f := newFixture(t, 2, 2)
	f.send("a", ofT0(), withPattern("t[02]"))
	f.wantRecords("5:a 8:a")
	f.wantMember("a", "1 Stable none")
	f.want("subscribed before resolution", f.Subscribes("t0"), false)

	f.resolvePatterns()
	f.wantRecords("16:t[02] 3")
	f.want("subscribed to t0 and t1", [2]bool{f.Subscribes("t0"), f.Subscribes("t1")}, [2]bool{true, false})
	f.converge()
	f.wantMember("a", "2 Stable t0[0 1]")

	f.resolvePatterns()
	f.wantRecords("16:t[02]") // the same matches do not bump the epoch

	f.setTopics(2, 2, 1)
	f.resolvePatterns()
	f.converge()
	f.wantMember("a", "3 Stable t0[0 1]t2[0]")

	f.send("b", ofT0(), withPattern("t[02]"))
	f.wantEpochs(4, 4) // a resolved pattern takes effect immediately

	f.leave("a")
	f.wantRecords("-8:a -7:a -5:a 3")
	f.leave("b")
	f.wantRecords("-8:b -7:b -5:b -16:t[02] 3 6")
	f.want("subscribed at the end", f.Subscribes("t0"), false)
}

func TestRegularExpressionChanges(t *testing.T) {
	f := newFixture(t, 2, 1)
	f.send("a", ofT0(), withPattern("t0"))
	f.resolvePatterns()
	f.converge()

	f.send("a", nil, withPattern("t1"))
	f.wantRecords("5:a -16:t0 8:a")
	f.wantMember("a", "2 Unrevoked none revoking t0[0 1]")

	// The result for the old pattern arrives late, and is ignored.
	f.change(func(c *Change) { c.Resolve(map[string]*Resolved{"t0": {Topics: []string{"t0"}}}) })
	f.wantRecords("")

	f.resolvePatterns()
	f.converge()
	f.wantMember("a", "3 Stable t1[0]")

	// A topic that is subscribed both by name and by pattern stays subscribed when the pattern is removed.
	f.send("a", nil, withTopics("t1"))
	f.send("a", nil, withPattern(""))
	f.wantRecords("5:a -16:t1 3 6 8:a")
	f.wantMember("a", "5 Stable t1[0]")
}

func TestMatchStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := Match(ctx, ".*", imageOf(1)); got != nil {
		t.Errorf("with a canceled context: got %v, want no topics", got)
	}
	if got := Match(t.Context(), "(", imageOf(1)); got != nil {
		t.Errorf("with an invalid pattern: got %v, want no topics", got)
	}
}
