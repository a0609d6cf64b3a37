package replica

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A history is a cluster under random events, and the acknowledgements that clients received.
type history struct {
	*cluster
	t            *rapid.T
	flights      []flight            // messages in flight
	waits        []wait              // produces with acks=all
	acknowledged map[int64]simRecord // by offset
	hws          map[string]int64    // the high watermarks of leaders, by broker and epoch
}

// A flight is a message that arrives later, or never.
type flight func()

type wait struct {
	leader, epoch int32
	offset        int64
	record        simRecord
}

// Messages may be delayed, duplicated or lost. Still, every record that is acknowledged or below a high watermark is on
// all members of the ISR.
func TestHighWatermarkIsSafe(t *testing.T) {
	for range testsize.Of(15, 40) { // 100 histories per check, because failures need many steps
		rapid.Check(t, runHistory)
	}
}

func runHistory(t *rapid.T) {
	h := &history{cluster: newCluster(rapid.IntRange(1, 4).Draw(t, "brokers")), t: t, acknowledged: map[int64]simRecord{}, hws: map[string]int64{}}
	h.minISR = rapid.IntRange(1, 2).Draw(t, "min ISR")
	h.change(func(p *metadata.Partition) {
		p.Leader, p.Replicas, p.ISR = 1, h.ids(), h.ids()
	})
	for _, n := range h.nodes {
		n.learn()
	}
	actions := []func(){
		h.append, h.append, h.fetch, h.exchange, h.exchange, h.exchange, h.arrive, h.arrive, h.lose, h.pass, h.learn,
		h.fence, h.restart, h.elect,
	}
	for range rapid.IntRange(1, 200).Draw(t, "steps") {
		rapid.SampledFrom(actions).Draw(t, "action")()
		h.check(t)
	}
}

func (h *history) anyNode() *simNode {
	return h.nodes[rapid.SampledFrom(h.ids()).Draw(h.t, "broker")]
}

func (h *history) append() {
	n := h.anyNode()
	if n.state == nil {
		return
	}
	r, err := n.appendTo(rapid.IntRange(1, 3).Draw(h.t, "records"), NoEpoch, true)
	if err == nil {
		h.waits = append(h.waits, wait{n.id, n.state.LeaderEpoch, n.log.end(), r})
	}
	h.propose(n)
}

// exchange runs a fetch whose response arrives immediately.
func (h *history) exchange() {
	if req := h.newFetch(); req != nil {
		req()()
	}
}

// fetch starts a fetch whose request and response both arrive later.
func (h *history) fetch() {
	if req := h.newFetch(); req != nil {
		h.flights = append(h.flights, func() { h.flights = append(h.flights, req()) })
	}
}

// newFetch returns a function that delivers a random follower's fetch to its leader and returns the response. It
// returns nil if the chosen broker follows no leader.
func (h *history) newFetch() func() flight {
	n := h.anyNode()
	if n.state == nil || n.state.Leading || n.state.Leader < 0 {
		return nil
	}
	f, leader, brokerEpoch := n.nextRequest(), h.nodes[n.state.Leader], h.brokers[n.id].Epoch
	maxRecords := rapid.IntRange(1, 4).Draw(h.t, "records at most")
	return func() flight {
		a := leader.serve(f, maxRecords)
		h.propose(leader)
		return func() {
			if h.brokers[n.id].Epoch == brokerEpoch {
				n.take(a, leader)
			}
		}
	}
}

func (h *history) arrive() {
	if f := h.anyFlight(); f != nil {
		f()
	}
}

func (h *history) lose() { h.anyFlight() }

func (h *history) learn() { h.anyNode().learn() }

// anyFlight removes and returns a random message in flight.
func (h *history) anyFlight() flight {
	if len(h.flights) == 0 {
		return nil
	}
	i := rapid.IntRange(0, len(h.flights)-1).Draw(h.t, "message")
	f := h.flights[i]
	h.flights = slices.Delete(h.flights, i, i+1)
	return f
}

// propose sends a leader's pending ISR change to the controller, possibly as a duplicate.
func (h *history) propose(n *simNode) {
	if n.state == nil || n.state.Pending == nil {
		return
	}
	q := n.state.Pending
	h.flights = append(h.flights, func() {
		a := h.decide(n.id, q)
		h.flights = append(h.flights, func() {
			if n.deliver(q, a) {
				h.propose(n)
			}
		})
	})
}

func (h *history) pass() {
	h.nowMs += int64(rapid.SampledFrom([]int{100, 20_000, 40_000}).Draw(h.t, "ms"))
	for _, id := range h.ids() {
		n := h.nodes[id]
		if n.state == nil || !n.state.Leading {
			continue
		}
		if next := n.state.ShrinkISR(n.view()); next != nil {
			n.state = next
		}
		h.propose(n)
	}
}

// fence fences or unfences a random broker.
func (h *history) fence() {
	n := h.anyNode()
	b := *h.brokers[n.id]
	b.Fenced = !b.Fenced
	h.brokers[n.id] = &b
	if b.Fenced {
		h.leave(n.id)
	}
	h.elect()
}

// leave takes a broker out of the ISR, unless it is the last one.
func (h *history) leave(id int32) {
	isr := slices.DeleteFunc(slices.Clone(h.meta.ISR), func(i int32) bool { return i == id })
	if len(isr) == len(h.meta.ISR) {
		return
	}
	h.change(func(p *metadata.Partition) {
		if len(isr) > 0 {
			p.ISR = isr
		}
		if p.Leader == id {
			p.Leader = -1
		}
	})
}

// elect makes a random active ISR member the leader, possibly the current one.
func (h *history) elect() {
	live := slices.DeleteFunc(slices.Clone(h.meta.ISR), func(id int32) bool { return !h.brokers[id].Active() })
	if len(live) == 0 {
		return
	}
	id := rapid.SampledFrom(live).Draw(h.t, "leader")
	h.change(func(p *metadata.Partition) {
		if p.Leader = id; p.Leader == h.meta.Leader {
			p.LeaderEpoch++
		}
	})
}

// restart restarts a broker with a new broker epoch. If it leaves the ISR, it may lose the end of its log.
func (h *history) restart() {
	n := h.anyNode()
	h.leave(n.id)
	if !slices.Contains(h.meta.ISR, n.id) {
		n.log.truncate(int64(rapid.IntRange(0, int(n.log.end())).Draw(h.t, "left")))
	}
	n.log.hw = int64(rapid.IntRange(0, int(n.log.hw)).Draw(h.t, "checkpoint"))
	b := *h.brokers[n.id]
	b.Epoch += 100
	h.brokers[n.id] = &b
	n.state = nil
	h.elect()
	n.learn()
}

func (h *history) check(t *rapid.T) {
	h.acknowledge()
	for offset, r := range h.acknowledged {
		for _, id := range h.meta.ISR {
			if l := &h.nodes[id].log; offset >= l.end() || l.records[offset] != r {
				t.Fatalf("%d of the ISR %v lacks the acknowledged record %v at offset %d", id, h.meta.ISR, r, offset)
			}
		}
	}
	for _, id := range h.ids() {
		h.checkNode(t, h.nodes[id])
	}
}

// acknowledge completes the produces whose outcome is known.
func (h *history) acknowledge() {
	h.waits = slices.DeleteFunc(h.waits, func(w wait) bool {
		n := h.nodes[w.leader]
		if n.state == nil || n.state.LeaderEpoch != w.epoch {
			return true
		}
		done, err := n.state.CheckCommitted(w.offset, n.view())
		if done && err == nil {
			h.acknowledged[w.offset-1] = w.record
		}
		return done
	})
}

func (h *history) checkNode(t *rapid.T, n *simNode) {
	l := &n.log
	if l.hw > l.end() || l.start > l.hw {
		t.Fatalf("%v: want log start <= high watermark <= log end", n)
	}
	for _, id := range h.meta.ISR {
		other := &h.nodes[id].log
		if l.hw > other.end() || !slices.Equal(l.records[:l.hw], other.records[:l.hw]) {
			t.Fatalf("%v: the ISR %v lacks records below the high watermark: %v", n, h.meta.ISR, h.nodes[id])
		}
	}
	if n.state == nil || !n.state.Leading {
		return
	}
	key := fmt.Sprint(n.id, n.state.LeaderEpoch, h.brokers[n.id].Epoch)
	if l.hw < h.hws[key] {
		t.Fatalf("%v: the high watermark decreased from %d", n, h.hws[key])
	}
	h.hws[key] = l.hw
}
