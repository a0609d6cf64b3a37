package producer

import (
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// guardsPerProducer is how many guards a known producer gets without admission. Its next transaction can need a second
// one while the marker of the previous one is on its way.
const guardsPerProducer = 2

// Admit returns an error that matches ErrNoMemory or ErrUnknownRetry if a leader must not append the valid batch b,
// whose producer has sent it to the log of s. A producer with known batches is always admitted. by is zero for the
// broker's own writes, which need no room. The caller must hold the lock of s.
func (p *Pool) Admit(s *State, b record.Batch, by statebudget.Creator, now func() time.Time) error {
	if p == nil {
		return nil
	}
	known := s.producers[b.ProducerID()]
	if known != nil && known.count > 0 {
		return nil
	}
	nowMs := now().UnixMilli()
	from := record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}
	var err error
	// A marker that has changed the epoch shows that the earlier batches cannot be retried.
	if known == nil || !known.has(newEpoch) {
		err = s.checkEvicted(b, nowMs)
	}
	wasAdmitted := known != nil || s.guardOf(from.ID, from.Epoch) != nil
	if err == nil && !wasAdmitted {
		err = p.checkRoom(from.ID, entryBytes, by)
	}
	return p.conclude(s, from, err, nowMs)
}

// AdmitGuard is Admit for a call of s.Guard.
func (p *Pool) AdmitGuard(s *State, from record.Producer, by statebudget.Creator, nowMs int64) error {
	if p == nil || s.isOpenIn(from.ID, from.Epoch) || s.guardOf(from.ID, from.Epoch) != nil {
		return nil
	}
	if s.producers[from.ID] != nil && len(s.guards[from.ID]) < guardsPerProducer {
		return nil
	}
	return p.conclude(s, from, p.checkRoom(from.ID, guardBytes, by), nowMs)
}

func (p *Pool) checkRoom(id, bytes int64, by statebudget.Creator) error {
	if by == (statebudget.Creator{}) {
		return nil
	}
	err := p.account.Admit(bytes, by)
	limit := p.account.Limit()
	if err == nil {
		return nil
	}
	// A producer that is already writing to this broker may use a quarter more for further partitions.
	if p.active.has(id) && p.account.Used() < limit+limit/4 {
		return nil
	}
	p.account.Warn(p.logger, err, by)
	return fmt.Errorf("%w: %w", ErrNoMemory, err)
}

// conclude records the result of an admission, and keeps a batch from overtaking one that was refused.
func (p *Pool) conclude(s *State, from record.Producer, err error, nowMs int64) error {
	return p.refusals.order(refusalKey{p.identity(s), from.ID, from.Epoch}, from.BaseSequence, err, nowMs)
}

// NoteBatch records that a log has applied a batch, as the leader or as a follower.
func (p *Pool) NoteBatch(b record.Batch) {
	hasLaterEpoch := b.ProducerEpoch() > 0 && !b.IsControl() // a transaction can start a new epoch
	isFurther := b.BaseSequence() > 0 || hasLaterEpoch
	if p != nil && isFurther {
		p.active.add(b.ProducerID())
	}
}

// activeProducers has the producers that have lately written a further batch to any log, unlike those that are used for
// one record. An ID displaces the one in its slot, until that producer writes again.
type activeProducers [4096]atomic.Int64 // ID+1

func (a *activeProducers) slot(id int64) *atomic.Int64 { return &a[uint64(id)%uint64(len(a))] }

func (a *activeProducers) has(id int64) bool { return a.slot(id).Load() == id+1 }

func (a *activeProducers) add(id int64) {
	if !a.has(id) { // a store on every append would make the cores compete for the cache line
		a.slot(id).Store(id + 1)
	}
}

const (
	// refusalWaitMs is how long the batches that were in flight after a refused one can take to arrive. It must end,
	// because a producer may give up the refused batch and continue with the next sequence.
	refusalWaitMs = 5000
	refusalsMax   = 4096
)

// refusals remembers the batches that were refused lately. An unknown producer may begin with any sequence, so its next
// batch could otherwise get the room that has just become free. All retries of the refused one would then be out of
// order.
type refusals struct {
	untilMs atomic.Int64 // when the last one ends

	mu         sync.Mutex
	lowest     map[refusalKey]refusal
	prunedMs   int64
	overflowMs int64 // when the last refusal ends that did not fit
}

type refusalKey struct {
	state    uint64
	producer int64
	epoch    int16
}

type refusal struct {
	sequence int32
	untilMs  int64
}

// order returns err, or another error if the batch with this first sequence may overtake a refused one.
func (r *refusals) order(key refusalKey, sequence int32, err error, nowMs int64) error {
	if err == nil && r.untilMs.Load() == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pruneLocked(nowMs)
	earlier, found := r.lowest[key]
	found = found && nowMs < earlier.untilMs
	overtakes := found && sequence > earlier.sequence
	mayOvertake := !found && sequence > 0 && nowMs < r.overflowMs
	if err == nil && (overtakes || mayOvertake) {
		err = fmt.Errorf("%w: an earlier batch of producer %d may have been rejected, and must be retried first",
			ErrNoMemory, key.producer)
	}
	switch {
	case err == nil:
		delete(r.lowest, key)
		return nil
	case overtakes: // only the retries of the refused batch extend the wait
		return err
	case found || len(r.lowest) < refusalsMax:
		if r.lowest == nil {
			r.lowest = map[refusalKey]refusal{}
		}
		r.lowest[key] = refusal{sequence, nowMs + refusalWaitMs}
	default:
		r.overflowMs = nowMs + refusalWaitMs // the map is full, so any unlisted producer may be the refused one
	}
	r.untilMs.Store(nowMs + refusalWaitMs)
	return err
}

func (r *refusals) pruneLocked(nowMs int64) {
	switch {
	case nowMs >= r.untilMs.Load():
		r.lowest = nil
		r.untilMs.Store(0)
	case len(r.lowest) == refusalsMax && nowMs-r.prunedMs >= refusalWaitMs/5:
		maps.DeleteFunc(r.lowest, func(_ refusalKey, old refusal) bool { return nowMs >= old.untilMs })
		r.prunedMs = nowMs
	}
}

// identity returns a number for s. Unlike a pointer, it does not keep the state of a closed log in memory.
func (p *Pool) identity(s *State) uint64 {
	if s.number == 0 {
		s.number = p.lastIdentity.Add(1)
	}
	return s.number
}
