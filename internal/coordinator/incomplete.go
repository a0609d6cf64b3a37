package coordinator

import (
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// repairWait is how long a shard keeps loading while another replica may repair its log. It is shorter than the
	// clients' default session.timeout.ms, max.block.ms and default.api.timeout.ms.
	repairWait = 30 * time.Second

	// repairPoll is how often a shard with an incomplete log checks for a repair.
	repairPoll = 250 * time.Millisecond
)

// An IncompleteError from Log.Replay means that it has visited all readable batches, and skipped corrupt or lost offsets.
// Its functions may be called concurrently with the methods of the Log.
type IncompleteError struct {
	Skipped       int64       // the number of offsets
	RequestRepair func() bool // requests a repair without waiting, and reports whether another replica may supply offsets
	Repaired      func() bool // reports whether any of the skipped offsets has become readable
}

func (e *IncompleteError) Error() string {
	return fmt.Sprintf("%d offsets are corrupt or lost", e.Skipped)
}

// readRepaired is like read, but gives other replicas time to repair the log. If offsets are still missing after that,
// it returns the state without them, so that corruption does not make all keys of the partition unavailable. The shard
// then reloads after a later repair.
func (s *shard[M]) readRepaired() (machine M, count int, err error) {
	for {
		machine, count, err = s.read()
		incomplete, ok := errors.AsType[*IncompleteError](err)
		if !ok {
			s.repairDeadline = time.Time{}
			return machine, count, err
		}
		if err := s.awaitRepair(incomplete); err != nil {
			machine.Stop(ErrNotCoordinator)
			return machine, count, err
		}
		if !incomplete.Repaired() {
			s.rt.o.Logger.Error("skipped corrupt offsets while loading a coordinator partition; the group, transaction or share partition state in them is lost unless another replica repairs them",
				"partition", s.partition, "count", incomplete.Skipped)
			s.incomplete.Store(true)
			s.rt.wg.Go(func() { s.reloadAfterRepair(incomplete) })
			return machine, count, nil
		}
		machine.Stop(ErrNotCoordinator)
	}
}

// awaitRepair waits until nothing is left that another replica may repair, or until the shard's deadline. It holds no
// loader slot. It returns an error if the shard stops.
func (s *shard[M]) awaitRepair(incomplete *IncompleteError) error {
	for incomplete.RequestRepair() {
		if s.repairDeadline.IsZero() {
			s.repairDeadline = time.Now().Add(repairWait)
			s.rt.o.Logger.Warn("coordinator is waiting for other replicas to repair corrupt offsets; start any replica that is down",
				"partition", s.partition, "count", incomplete.Skipped, "timeout", repairWait)
		}
		if !time.Now().Before(s.repairDeadline) {
			break
		}
		if err := backoff.Sleep(s.ctx, repairPoll); err != nil {
			return err
		}
	}
	return nil
}

// reloadAfterRepair waits until skipped offsets are repaired or the shard stops. It requests the reload with an event,
// because the new shard would miss an append that is still in flight.
func (s *shard[M]) reloadAfterRepair(incomplete *IncompleteError) {
	for backoff.Sleep(s.ctx, repairPoll) == nil {
		if incomplete.Repaired() {
			mark := Event[M]{Run: func(M, *Step) { s.repaired = true }, Fail: func(error) {}, QueueWhileLoading: true}
			_ = s.submit(mark) // fails only if the shard has stopped
			return
		}
	}
}
