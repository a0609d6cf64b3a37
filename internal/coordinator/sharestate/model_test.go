package sharestate

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A protocolModel is the group coordinator and the current leader of one share partition. Both retry until they succeed.
type protocolModel struct {
	*harness
	rng       *rand.Rand
	confirmed State     // the epochs of the current leader, and what has been confirmed to it
	sent      []Request // the network may deliver each of them again
}

// Offsets are reset and leaders change, while appends fail, responses are lost, old requests arrive late, and the log is
// pruned and reloaded. The current leader is never rejected, and reads exactly what was confirmed.
func TestDelayedRequestsChangeNothing(t *testing.T) {
	for seed := range testsize.Of[uint64](5, 300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withHarness(t, 1+int(seed%5), func(h *harness) {
				m := &protocolModel{harness: h, rng: rand.New(rand.NewPCG(seed, 0))}
				m.reset()
				for range 200 {
					m.step()
					m.compare()
				}
			})
		})
	}
}

func (m *protocolModel) step() {
	switch n := m.rng.IntN(20); {
	case n < 8:
		m.write(State{StartOffset: m.confirmed.StartOffset + m.rng.Int64N(2), Batches: randomBatches(m.rng, m.rng.IntN(3))})
	case n < 15:
		_, _ = m.Do(m.t.Context(), m.sent[m.rng.IntN(len(m.sent))]) // its sender has given up
	case n < 16:
		m.reset()
	case n < 18:
		m.confirmed.LeaderEpoch++
		m.retry(Read, State{LeaderEpoch: m.confirmed.LeaderEpoch})
	case n < 19:
		m.reload()
	default:
		time.Sleep(70 * time.Second)
	}
}

// reset initializes the share partition without an offset, and has the leader choose one.
func (m *protocolModel) reset() {
	m.confirmed = State{StateEpoch: m.confirmed.StateEpoch + 1, LeaderEpoch: m.confirmed.LeaderEpoch, StartOffset: -1}
	m.retry(Initialize, m.confirmed)
	m.retry(Read, State{LeaderEpoch: m.confirmed.LeaderEpoch})
	m.write(State{StartOffset: m.rng.Int64N(5)})
}

func (m *protocolModel) write(change State) {
	change.StateEpoch, change.LeaderEpoch = m.confirmed.StateEpoch, m.confirmed.LeaderEpoch
	change.LogEpoch = LogEpoch{Known: true, Epoch: m.confirmed.LeaderEpoch}
	m.retry(Write, change)
	m.confirmed.Merge(change)
}

func (m *protocolModel) retry(op Op, s State) {
	m.sent = append(m.sent, Request{op, key, s})
	for isConfirmed := false; !isConfirmed; {
		synctest.Wait()
		if m.rng.IntN(8) == 0 {
			m.onAppend(func() error { return errRejected })
		}
		err := m.try(op, key, s)
		if err != nil && !errors.Is(err, errRejected) {
			m.t.Fatalf("operation %d with %+v got a fatal error: %v", op, s, err)
		}
		m.onAppend(nil)
		isLost := m.rng.IntN(8) == 0
		if isLost {
			m.reload()
		}
		isConfirmed = err == nil && !isLost
	}
}

func (m *protocolModel) compare() {
	got := m.do(Read, key, State{LeaderEpoch: m.confirmed.LeaderEpoch})
	m.confirmed.Batches = combineByOffset(m.confirmed.Batches, m.confirmed.StartOffset)
	if got.StateEpoch != m.confirmed.StateEpoch || got.StartOffset != m.confirmed.StartOffset || !slices.Equal(got.Batches, m.confirmed.Batches) {
		m.t.Fatalf("got %+v, want %+v", got, m.confirmed)
	}
}
