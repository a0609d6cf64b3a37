package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// load replays the partition's log into a new state machine and then starts to process events.
func (s *shard[M]) load() {
	start := s.rt.o.Now()
	machine, count, err := s.readRepaired()
	if !s.endLoading(machine, err) {
		if err == nil {
			machine.Stop(ErrNotCoordinator)
		}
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

// errNoRoom ends a replay that would exhaust the node's memory.
var errNoRoom = errors.New("the state does not fit into memory")

const (
	// roomPoll is how often a shard that does not fit into memory checks for more room.
	roomPoll = 250 * time.Millisecond

	// roomWaitMax is how long it waits without more room. Compaction may have lowered what the replay needs.
	roomWaitMax = 5 * time.Minute
)

// read waits until the log is committed and then replays it. The caller must stop the state machine if err is nil or an
// *IncompleteError; after other errors there is none.
func (s *shard[M]) read() (machine M, count int, err error) {
	if err := s.rt.o.Log.AwaitCommitted(s.rt.ctx, s.partition); err != nil {
		return machine, 0, err
	}
	var tooLittle int64
	for {
		machine, count, err = s.replay()
		if !errors.Is(err, errNoRoom) {
			return machine, count, err
		}
		if tooLittle == 0 {
			s.rt.o.Logger.Error("coordinator cannot load its partition because the broker's memory is full; it waits until you delete groups or transactional IDs of other partitions, or raise the memory limit",
				"partition", s.partition, "kind", s.rt.o.Memory.Kind().Label(), "bytes", s.rt.o.Memory.Used())
		}
		tooLittle = max(tooLittle, s.rt.o.Memory.RoomToLoad(), 1)
		if err := s.awaitRoom(tooLittle + tooLittle/4); err != nil {
			return machine, 0, err
		}
	}
}

// awaitRoom waits until there is room for more than so many bytes, or for roomWaitMax. It returns an error if the shard stops.
func (s *shard[M]) awaitRoom(bytes int64) error {
	for range roomWaitMax / roomPoll {
		if err := backoff.Sleep(s.ctx, roomPoll); err != nil {
			return err
		}
		if s.rt.o.Memory.RoomToLoad() > bytes {
			break
		}
	}
	return nil
}

// replay builds a state machine from the log, and returns it with the number of records read. It holds a loader slot, so
// callers wait for other things before or after it.
func (s *shard[M]) replay() (none M, count int, err error) {
	s.rt.loads <- struct{}{}
	defer func() { <-s.rt.loads }()
	machine := s.rt.o.New(s.partition.Partition)
	err = s.rt.o.Log.Replay(s.rt.ctx, s.partition, func(b record.Batch) error {
		if s.currentPhase() == phaseStopped {
			return context.Canceled
		}
		n, err := s.replayBatch(machine, b)
		count += n
		if err == nil && s.rt.o.Memory.RoomToLoad() < 0 {
			return errNoRoom
		}
		return err
	})
	if _, incomplete := errors.AsType[*IncompleteError](err); err != nil && !incomplete {
		machine.Stop(ErrNotCoordinator)
		return none, count, err
	}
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
