package coordinator

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// load replays the partition's log into a new state machine and then starts to process events.
func (s *shard[M]) load() {
	start := s.rt.o.Now()
	machine, count, err := s.readRepaired()
	if !s.endLoading(machine, err) {
		return
	}
	s.rt.o.Logger.Debug("coordinator loaded its partition", "partition", s.partition, "epoch", s.epoch,
		"records", count, "duration", s.rt.o.Now().Sub(start).Round(time.Microsecond))
	s.process(Event[M]{Run: func(m M, step *Step) { m.Loaded(step) }, Exclusive: true})
	s.run()
}

// endLoading activates the shard, or stops it if its log could not be read. It reports whether the shard is active; if
// so, the calling goroutine must run the shard.
func (s *shard[M]) endLoading(machine M, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil && s.mu.phase == phaseLoading {
		s.rt.o.Logger.Error("coordinator failed to load its partition; its groups or transactions are unavailable until the leader changes", "partition", s.partition, "epoch", s.epoch, "err", err)
		s.mu.phase, s.mu.stopErr = phaseStopped, ErrNotCoordinator
		close(s.loaded)
	}
	if s.mu.phase == phaseStopped {
		failAll(s.mu.queue, s.mu.stopErr)
		s.mu.queue = nil
		return false
	}
	s.machine = machine
	s.mu.phase, s.mu.running = phaseActive, true
	close(s.loaded)
	return true
}

// read waits until the log is committed and then replays it. It takes a loader slot only after the wait, so that a slow
// partition does not delay the others.
func (s *shard[M]) read() (machine M, count int, err error) {
	if err := s.rt.o.Log.AwaitCommitted(s.rt.ctx, s.partition); err != nil {
		return machine, 0, err
	}
	s.rt.loads <- struct{}{}
	defer func() { <-s.rt.loads }()
	return s.replay()
}

// replay builds a state machine from the log, and returns it with the number of records read.
func (s *shard[M]) replay() (machine M, count int, err error) {
	machine = s.rt.o.New(s.partition.Partition)
	err = s.rt.o.Log.Replay(s.rt.ctx, s.partition, func(b record.Batch) error {
		if s.currentPhase() == phaseStopped {
			return context.Canceled
		}
		n, err := s.replayBatch(machine, b)
		count += n
		return err
	})
	return machine, count, err
}

// replayBatch applies the records of one batch, and returns an error if the batch is corrupt. A record that the state
// machine cannot decode is logged and skipped, so that one bad record does not make the offsets of other groups
// unavailable.
func (s *shard[M]) replayBatch(machine M, b record.Batch) (count int, err error) {
	producerID := int64(-1)
	if b.IsTransactional() {
		producerID = b.ProducerID()
	}
	for r, err := range b.AllRecords() {
		if err != nil {
			return count, err
		}
		count++
		if b.IsControl() {
			replayControl(machine, producerID, r.Key)
			continue
		}
		err = machine.Replay(Replayed{Record{r.Key, r.Value}, r.Offset, producerID, b.ProducerEpoch()})
		if err != nil {
			s.rt.o.Logger.Error("coordinator skipped a corrupt or unsupported record",
				"partition", s.partition, "offset", r.Offset, "err", err)
		}
	}
	return count, nil
}

func replayControl(machine StateMachine, producerID int64, key []byte) {
	t, err := record.ParseControl(key)
	if err != nil {
		return
	}
	switch t {
	case record.ControlCommit:
		machine.EndTransaction(producerID, true)
	case record.ControlAbort:
		machine.EndTransaction(producerID, false)
	}
}
