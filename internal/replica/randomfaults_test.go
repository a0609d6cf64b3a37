package replica

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A randomRun applies random faults to a replicaHarness and records which produces were acknowledged.
type randomRun struct {
	*replicaHarness
	rng   *rand.Rand
	calls sync.WaitGroup

	mu           sync.Mutex
	acknowledged map[int32][]string // by partition
	written      int
}

// After any sequence of broker and network faults, all replicas are identical and contain every acknowledged record.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	seeds := testsize.Of(20, 60)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { runRandomFaults(t, uint64(seed)) })
		})
	}
}

const historyPartitions = 3

func runRandomFaults(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	h := &randomRun{replicaHarness: newReplicaHarness(t, 3, nil), rng: rng, acknowledged: map[int32][]string{}}
	h.config.MinInsyncReplicas = 1 + int(seed%2)
	h.create("t", 1, historyPartitions)
	h.loseMessages(seed)
	actions := []func(){h.produce, h.produce, h.produce, h.produce, h.pass, h.pass, h.crash, h.revive, h.disconnect, h.reconnect, h.elect}
	for range 60 {
		actions[rng.IntN(len(actions))]()
	}
	h.settle()
	h.wantEqual(historyPartitions)
	h.wantAcknowledged(t)
	for _, id := range h.ids() {
		h.nodes[id].stop(t)
	}
}

// loseMessages drops about a tenth of all fetches, either the request or the response.
func (h *randomRun) loseMessages(seed uint64) {
	for id, n := range h.nodes {
		rng := rand.New(rand.NewPCG(seed, uint64(id)))
		n.wire.Lock()
		n.wire.lose = func() bool { return rng.IntN(20) == 0 }
		n.wire.Unlock()
	}
}

func (h *randomRun) any() *harnessNode { return h.nodes[h.ids()[h.rng.IntN(len(h.nodes))]] }

// produce sends records to a partition's leader and waits for the acknowledgements in the background.
func (h *randomRun) produce() {
	i := int32(h.rng.IntN(historyPartitions))
	p := h.image().Topic("t").Partitions[i]
	leader := h.nodes[max(p.Leader, 1)]
	for range 1 + h.rng.IntN(4) {
		h.written++
		value := fmt.Sprintf("record %d %s", h.written, strings.Repeat("x", h.rng.IntN(100)))
		h.calls.Go(func() {
			if leader.append(h.t, i, value) == nil {
				h.mu.Lock()
				h.acknowledged[i] = append(h.acknowledged[i], value)
				h.mu.Unlock()
			}
		})
	}
}

func (n *harnessNode) isUp() bool { return n.current() != nil }

func (h *randomRun) pass() {
	time.Sleep([]time.Duration{time.Millisecond, 100 * time.Millisecond, 2 * time.Second, 40 * time.Second}[h.rng.IntN(4)])
}

// crash kills a broker, sometimes with a power loss. The only member of an ISR never loses power.
func (h *randomRun) crash() {
	n := h.any()
	if !n.isUp() {
		return
	}
	alone := false
	for _, p := range h.image().Topic("t").Partitions {
		alone = alone || len(p.ISR) == 1 && p.ISR[0] == n.id
	}
	if alone || h.rng.IntN(2) == 0 {
		n.kill(nil)
		return
	}
	n.kill(h.rng)
}

func (h *randomRun) revive() {
	if n := h.any(); !n.isUp() {
		n.start()
	}
}

func (h *randomRun) disconnect() {
	from, to := h.any(), h.any()
	from.wire.Lock()
	from.wire.broken[to.id] = true
	from.wire.Unlock()
}

func (h *randomRun) reconnect() {
	n := h.any()
	n.wire.Lock()
	clear(n.wire.broken)
	n.wire.Unlock()
}

// elect makes another in-sync replica the leader.
func (h *randomRun) elect() {
	img := h.image()
	i := int32(h.rng.IntN(historyPartitions))
	p := img.Topic("t").Partitions[i]
	if id := liveOf(img, p.ISR, p.Leader); id >= 0 {
		h.lead(i, id)
	}
}

// settle ends all faults and waits for the replicas to catch up.
func (h *randomRun) settle() {
	for _, n := range h.nodes {
		n.wire.Lock()
		clear(n.wire.broken)
		n.wire.lose = nil
		n.wire.Unlock()
	}
	for _, id := range h.ids() {
		if n := h.nodes[id]; !n.isUp() {
			n.start()
		}
	}
	time.Sleep(5 * time.Minute)
	h.calls.Wait()
	time.Sleep(time.Minute)
}

// wantAcknowledged checks that each acknowledged record is in the log exactly once.
func (h *randomRun) wantAcknowledged(t *testing.T) {
	for i := range int32(historyPartitions) {
		log := h.nodes[1].log(i)
		there := string(logBytes(t, log, log.Offsets().End))
		for _, value := range h.acknowledged[i] {
			if n := strings.Count(there, value+"\x00"); n != 1 {
				t.Errorf("t-%d has %q %d times", i, value[:10], n)
			}
		}
	}
}
