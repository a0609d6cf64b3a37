package quorum

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A fastCluster is voters with fast failover and default timeouts, whose links have a delay of up to a millisecond.
type fastCluster struct {
	*linkedCluster
	log    lockedLog
	alarms [6]atomic.Bool // by the node that raises the false alarm
	before LeaderAndEpoch // the first leader
}

func withFastVoters(t *testing.T, ids []int32, test func(*testing.T, *fastCluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := &fastCluster{linkedCluster: new(linkedCluster)}
		c.cluster, c.nodes = newLinked(t, ids...)
		defer c.stop()
		c.delay(func() time.Duration { return rand.N(time.Millisecond) })
		for _, n := range c.nodes {
			n.options = func(o *Options) {
				o.Logger, o.Peers.Tuning = slog.New(slog.NewTextHandler(&c.log, nil)), Tuning{}
				o.Peers.FastFailover = &FastFailover{Silence: DefaultSilence, FalseAlarm: func(int32) bool { return c.alarms[n.id].Load() }}
			}
			n.start(c.cluster)
		}
		c.first = c.nodes[c.leader()]
		for _, id := range ids {
			if id != c.first.id {
				c.followers = append(c.followers, c.nodes[id])
			}
		}
		c.createTopics(c.first.id, 0, 1)
		c.awaitSame(c.first.id)
		time.Sleep(jittered(300 * time.Millisecond))
		c.before = c.first.q.Leader()
		test(t, c)
	})
}

func (c *fastCluster) delay(d func() time.Duration) {
	for _, from := range c.ids {
		for _, to := range c.ids {
			if from != to {
				c.network.Link(nameOf(from), nameOf(to)).SetDelay(d)
			}
		}
	}
}

// wantSuccessor checks that a follower leads within the limit, after a single election with the given cause.
func (c *fastCluster) wantSuccessor(limit time.Duration, cause string) {
	c.t.Helper()
	next := c.successor(limit)
	if l := next.q.Leader(); l.Epoch != c.before.Epoch+1 || !strings.Contains(c.log.String(), cause) {
		c.t.Errorf("leader %v after %v, want the next epoch and the cause %q:\n%s", l, c.before, cause, c.log.String())
	}
	if id, _, ok := next.q.Predecessor(); id != c.before.ID || !ok {
		c.t.Errorf("Predecessor() = %d, %t, want %d", id, ok, c.before.ID)
	}
}

func (c *fastCluster) wantSameLeader() {
	c.t.Helper()
	c.leader()
	if c.first.q.Leader() != c.before {
		c.t.Errorf("the leader changed from %v to %v:\n%s", c.before, c.first.q.Leader(), c.log.String())
	}
}

const causeDeath = "the leader's process has ended"

var fiveVoters = []int32{1, 2, 3, 4, 5}

func TestDeadLeaderIsReplacedAtOnce(t *testing.T) {
	for name, kill := range map[string]func(*fastCluster){
		"equal logs": func(c *fastCluster) { c.first.kill(c.cluster) },
		"the follower that notices first has the shorter log": func(c *fastCluster) {
			lagging := c.network.Link(nameOf(c.first.id), nameOf(c.followers[0].id))
			lagging.Cut()
			c.createTopics(c.first.id, 1, 3)
			for _, n := range c.followers[1:] {
				c.network.Link(nameOf(c.first.id), nameOf(n.id)).SetDelay(func() time.Duration { return 10 * time.Millisecond })
			}
			c.first.kill(c.cluster)
			lagging.Heal()
		},
		"a proxy accepts and closes connections": func(c *fastCluster) {
			c.first.kill(c.cluster)
			proxy, err := c.first.host.Listen(c.t.Context(), "tcp", listenAt)
			if err != nil {
				c.t.Fatal(err)
			}
			go func() {
				for nc, err := proxy.Accept(); err == nil; nc, err = proxy.Accept() {
					nc.Close()
				}
			}()
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, ids := range [][]int32{threeVoters, fiveVoters} {
				withFastVoters(t, ids, func(t *testing.T, c *fastCluster) {
					kill(c)
					c.wantSuccessor(100*time.Millisecond, causeDeath)
				})
			}
		})
	}
}

// The election waits neither for a second voter that is frozen, nor for a leader that restarts at once.
func TestDeadLeaderAndFurtherFault(t *testing.T) {
	withFastVoters(t, fiveVoters, func(t *testing.T, c *fastCluster) {
		c.network.Partition(nameOf(c.followers[0].id))
		c.first.kill(c.cluster)
		c.wantSuccessor(100*time.Millisecond, causeDeath)
	})
	withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
		c.first.kill(c.cluster)
		c.first.start(c.cluster)
		c.wantSuccessor(100*time.Millisecond, "the leader has restarted")
	})
}

func TestSilentLeaderIsReplaced(t *testing.T) {
	for _, ids := range [][]int32{threeVoters, fiveVoters} {
		withFastVoters(t, ids, func(t *testing.T, c *fastCluster) {
			c.network.Partition(nameOf(c.first.id))
			c.wantSuccessor(DefaultSilence+300*time.Millisecond, "the leader has been silent for 1.75s")
		})
	}
}

func TestLiveLeaderIsKept(t *testing.T) {
	withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
		c.first.q.link.disconnect() // broken connections
		time.Sleep(3 * time.Second)
		c.wantSameLeader()

		for _, fault := range []struct {
			node   *linkedNode
			cutOff time.Duration
		}{{c.first, 1300 * time.Millisecond}, {c.followers[0], 2 * time.Second}, {c.followers[1], 6 * time.Second}} {
			c.network.Partition(nameOf(fault.node.id))
			time.Sleep(fault.cutOff)
			c.network.Heal()
			time.Sleep(time.Second)
			c.wantSameLeader()
		}

		c.alarms[c.followers[0].id].Store(true)
		time.Sleep(2 * time.Second)
		c.alarms[c.followers[0].id].Store(false)
		c.wantSameLeader()

		for _, n := range c.followers { // slow disks
			n.fs.SetHook(func(op vfs.Op) error {
				if op.Kind == vfs.OpSync {
					time.Sleep(1500 * time.Millisecond)
				}
				return nil
			})
		}
		mustPropose(t, c.first.q, metatest.TopicRecords(1)...)
		for _, n := range c.followers {
			n.fs.SetHook(nil)
		}
		c.wantSameLeader()
	})
}

// The time for which a follower was paused is not its leader's silence.
func TestSilenceClock(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	var clock silenceClock
	for _, r := range []struct{ heard, due, now, want int64 }{
		{0, 250, 250, 250},
		{0, 500, 5500, 500}, // paused for 5 s
		{0, 5750, 5750, 750},
		{5800, 6000, 6000, 200},
		{9000, 6250, 9010, 0}, // heard at the end of a pause
		{9000, 9260, 9260, 250},
	} {
		if got := clock.read(at(r.heard), at(r.due), at(r.now)).Milliseconds(); got != r.want {
			t.Errorf("%+v: %d", r, got)
		}
	}
}

// A delay of 200 ms in each direction, with retransmissions, causes no election and prevents none.
func TestFailoverOverSlowNetwork(t *testing.T) {
	withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
		var packets atomic.Int64
		c.delay(func() time.Duration {
			if packets.Add(1)%100 == 0 {
				return 800 * time.Millisecond
			}
			return 200 * time.Millisecond
		})
		time.Sleep(time.Minute)
		c.wantSameLeader()
		c.delay(func() time.Duration { return 200 * time.Millisecond })
		time.Sleep(time.Second)
		c.first.kill(c.cluster)
		c.wantSuccessor(5*time.Second, causeDeath)
	})
}

// False alarms on a majority depose the leader. If they persist, the followers wait long enough to hear from it again.
func TestFalseAlarmsBackOff(t *testing.T) {
	withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
		for _, id := range c.ids {
			c.alarms[id].Store(true)
		}
		c.await("an election", func() bool { return strings.Contains(c.log.String(), causeFalseAlarm) })
		time.Sleep(10 * time.Second)
		for _, id := range c.ids {
			c.alarms[id].Store(false)
		}
		time.Sleep(time.Second)
		if elections := c.nodes[c.leader()].q.Leader().Epoch - c.before.Epoch; elections > 15 {
			t.Errorf("%d elections in 10 s", elections)
		}
		c.createTopics(c.leader(), 1, 3)
	})
}

func TestRestartedVoterCatchesUpAtOnce(t *testing.T) {
	withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
		n := c.followers[0]
		n.kill(c.cluster)
		n.start(c.cluster)
		c.within(60*time.Millisecond, "it applies its log", func() bool { return n.q.Image().TopicByID(metatest.TopicID(0)) != nil })

		n.kill(c.cluster)
		c.createTopics(c.first.id, 1, 2)
		time.Sleep(5 * time.Second)
		n.start(c.cluster)
		c.within(100*time.Millisecond, "it catches up", func() bool { return n.q.Image().TopicByID(metatest.TopicID(1)) != nil })
	})
}

// A switchboard is a Source that calls the voter at an address. Requests to a frozen voter get no response.
type switchboard struct {
	direct
	voters map[string]*Quorum
	frozen *atomic.Pointer[Quorum]
}

func (s switchboard) Fetch(ctx context.Context, address string, r FetchRequest) (FetchResponse, error) {
	q := s.voters[address]
	a, err := q.Fetch(ctx, r)
	switch {
	case q.closed.Load():
		return FetchResponse{}, net.ErrClosed
	case s.frozen.Load() == q:
		<-ctx.Done()
		return FetchResponse{}, ctx.Err()
	}
	return a, err
}

func TestObserverFollowsAtOnce(t *testing.T) {
	for _, freeze := range []bool{false, true} {
		withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
			source := switchboard{voters: map[string]*Quorum{}, frozen: new(atomic.Pointer[Quorum])}
			for id, n := range c.nodes {
				source.voters[nameOf(id)+listenAt] = n.q
			}
			o := options(metatest.MemDir(t))
			o.NodeID, o.Peers = 7, &Peers{Source: source, Voters: votersOf(c.ids)}
			o.Peers.FastFailover = &FastFailover{Connect: func() (Source, func()) { return source, func() {} }}
			observer := mustOpen(t, o)
			defer mustClose(t, observer)
			wantCaughtUp(t, observer, c.first.q)
			changed := observer.LeaderChanged()
			if freeze {
				source.frozen.Store(c.first.q)
				c.network.Partition(nameOf(c.first.id))
			} else {
				c.first.kill(c.cluster)
			}
			next := c.successor(2 * time.Second)
			c.createTopics(next.id, 1, 2)
			c.within(20*time.Millisecond, "the observer follows", func() bool { return observer.Image().TopicByID(metatest.TopicID(1)) != nil })
			<-changed
			if id, _, ok := observer.Predecessor(); id != c.first.id || !ok {
				t.Errorf("Predecessor() = %d, %t, want %d", id, ok, c.first.id)
			}
		})
	}
}
