package sharestate

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// uncombinedMax is how many batches an entry collects, in addition to twice its combined ones, before it combines them.
// A write therefore costs amortized time in proportion to its own batches, and not to the whole state.
const uncombinedMax = 32

// A shard is the state of one partition of __share_group_state. It implements coordinator.StateMachine.
type shard struct {
	c         *Coordinator
	partition int32
	// entries includes the changes whose writes are in flight. lastOffset and entry.snapshotOffset reflect only
	// committed records.
	entries     map[Key]*entry
	entriesPeak int // the most entries that this map has had

	lastOffset int64 // of the last committed record; -1 if there is none
	replayed   int   // records that were loaded
	deletions  int   // tombstones in flight
	pruned     int64 // records before this offset have been deleted

	coldAt, pruneAt, dropAt time.Time // when each periodic task is due; zero if it has nothing to do
}

// An entry is the state of one share partition.
type entry struct {
	revocable
	// snapshotOffset is 0 until the first snapshot of a new entry is committed, which prevents pruning. If the log had
	// no snapshot of the entry, it is the offset of the first update.
	snapshotOffset int64  // of the latest committed snapshot
	updateKey      []byte // encoded on first use
	counted        int64  // its memory; 0 unless it is in shard.entries

	uncommitted *uncommitted // nil unless a write is in flight
}

// revocable is the part of an entry that changes before the write is committed. A copy of it undoes later changes,
// because they only append to Batches or replace the slice.
type revocable struct {
	// Invariant: LeaderEpoch <= leaderEpochMax. Unless it is undone, no request lowers leaderEpochMax or StateEpoch,
	// and only Initialize lowers StartOffset. leaderEpochMax is not stored: loading takes it from the records that are
	// not pruned.
	//
	// Batches may overlap, and may have offsets below StartOffset, until they are combined.
	value
	combined       int   // length of Batches when they were last combined
	updates        int   // since the latest snapshot
	leaderEpochMax int32 // fences leaders; unlike LeaderEpoch, initialization does not reset it
}

func (e *revocable) setSnapshot(v value) {
	*e = revocable{value: v, combined: len(v.Batches), leaderEpochMax: max(e.leaderEpochMax, v.LeaderEpoch)}
}

func (e *revocable) addUpdate(v *value) {
	if v.StartOffset != -1 {
		if v.StartOffset < e.StartOffset { // older Kafka releases write this; offsets that were dropped must not return
			e.combine()
		}
		e.StartOffset = v.StartOffset
	}
	if v.LeaderEpoch != -1 {
		e.LeaderEpoch = v.LeaderEpoch
	}
	e.leaderEpochMax, e.DeliveryCompleteCount = max(e.leaderEpochMax, v.LeaderEpoch), v.DeliveryCompleteCount
	e.LogEpoch = v.LogEpoch
	e.updates++
	if e.Batches = append(e.Batches, v.Batches...); len(e.Batches) > 2*e.combined+uncombinedMax {
		e.combine()
	}
}

func (e *revocable) combine() {
	e.Batches = combine(e.Batches, e.StartOffset)
	e.combined = len(e.Batches)
}

// Replay applies a record. An update without a snapshot is normal at the start of a pruned log, and starts a new entry.
func (s *shard) Replay(r coordinator.Replayed) error {
	s.lastOffset = r.Offset
	s.replayed++
	recordType, k, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		if recordType == typeSnapshot {
			s.remove(k)
		}
		return nil
	}
	v, err := decodeValue(recordType, r.Value)
	if err != nil {
		return err
	}
	e := s.entries[k]
	if e == nil {
		e = &entry{snapshotOffset: r.Offset}
		e.StartOffset, e.snapshotEpoch = -1, v.snapshotEpoch
	}
	if recordType == typeSnapshot {
		e.setSnapshot(v)
		e.snapshotOffset = r.Offset
	} else {
		e.addUpdate(&v)
	}
	s.put(k, e)
	return nil
}

// EndTransaction does nothing, because __share_group_state has no transactional records.
func (s *shard) EndTransaction(int64, bool) {}

// Stop gives back the shard's memory. Requests wait only for their writes, which the runtime completes.
func (s *shard) Stop(error) {
	for _, e := range s.entries {
		s.count(e, 0)
	}
}

// serve runs one request. It calls done once the request's record and all earlier ones are committed.
func (s *shard) serve(step *coordinator.Step, r *Request, done func(Result)) {
	e := s.entries[r.Key]
	var result State
	var change coordinator.Write
	err := s.check(r, e)
	if err == nil {
		result, change, err = s.decide(step, r, e)
	}
	s.write(step, change, func(appendErr error) {
		if appendErr != nil {
			done(Result{Err: &AppendError{appendErr}})
			return
		}
		done(Result{result, err})
	})
	if change.Records != nil {
		schedule(&s.coldAt, step.Now, s.c.o.ColdSnapshotInterval)
	}
}

// check returns the error for a request that conflicts with the entry or the metadata, in Kafka's order. e may be nil.
func (s *shard) check(r *Request, e *entry) error {
	switch {
	case r.Op == Read && e == nil:
		return invalidRequest("Read operation on uninitialized share partition not allowed.")
	case r.Op == Write && e == nil:
		return invalidRequest("Write operation on uninitialized share partition not allowed.")
	case (r.Op == Read || r.Op == Write) && r.State.LeaderEpoch < e.leaderEpochMax:
		return ErrFencedLeaderEpoch
	case (r.Op == Initialize || r.Op == Write) && e != nil && r.State.StateEpoch < e.StateEpoch:
		return ErrFencedStateEpoch
	case !r.Key.ExistsIn(s.c.o.Metadata()):
		return ErrUnknownTopicOrPartition
	case r.Op == Initialize && e == nil:
		return s.admit(r.Key)
	}
	return nil
}

// decide applies a valid request. It returns the result, and the write that stores the change, if there is one.
func (s *shard) decide(step *coordinator.Step, r *Request, e *entry) (result State, w coordinator.Write, err error) {
	switch r.Op {
	case Initialize:
		isInUse := e != nil && (e.updates > 0 || e.LogEpoch.isFromLeader()) // a snapshot resets the number of updates
		if isInUse && r.State.StateEpoch == e.StateEpoch && r.State.StartOffset == -1 {
			// This is a delayed copy of the request that created the state. Applying it would run share.auto.offset.reset
			// again, which can skip records. A request with an offset is applied, because a leader repairs its state that way.
			break
		}
		v := value{StateEpoch: r.State.StateEpoch, StartOffset: r.State.StartOffset, createdMs: step.NowMs(), writtenMs: step.NowMs()}
		if v.StartOffset == -1 {
			v.DeliveryCompleteCount = -1
		}
		if t := s.c.o.Metadata().TopicByID(r.Key.TopicID); t != nil && v.StartOffset > 0 {
			v.LogEpoch = LogEpoch{true, t.Partitions[r.Key.Partition].LeaderEpoch, unknownEpochStart}
		}
		w, err = s.snapshot(r.Key, e, v)
	case Read:
		result = e.State
		result.Batches = combine(e.Batches, e.StartOffset)
		if r.State.LeaderEpoch != e.leaderEpochMax {
			w, err = s.update(step, r.Key, e, State{LeaderEpoch: r.State.LeaderEpoch, StartOffset: -1, DeliveryCompleteCount: -1, LogEpoch: e.LogEpoch})
		}
	case Write:
		change := r.State
		change.LeaderEpoch = e.LeaderEpoch // as in Kafka, only a read stores a leader epoch
		w, err = s.update(step, r.Key, e, change)
	case Summarize:
		result = noSummary
		if e != nil {
			result = e.summary()
		}
	case Delete:
		if e != nil {
			w = s.tombstone(r.Key, e)
		}
	}
	return result, w, err
}

// update applies a change to an entry, and returns its write. That is a snapshot if the entry has had enough updates.
func (s *shard) update(step *coordinator.Step, k Key, e *entry, change State) (coordinator.Write, error) {
	v := e.value
	v.LeaderEpoch, v.LogEpoch = change.LeaderEpoch, e.LogEpoch.after(change.LogEpoch)
	v.Merge(State{StartOffset: change.StartOffset, DeliveryCompleteCount: change.DeliveryCompleteCount})
	if e.updates >= s.c.o.UpdatesPerSnapshot {
		v.Batches = combine(slices.Concat(e.Batches, change.Batches), v.StartOffset)
		v.createdMs, v.writtenMs = step.NowMs(), step.NowMs()
		return s.snapshot(k, e, v)
	}
	if e.updateKey == nil {
		e.updateKey = encodeKey(typeUpdate, k)
	}
	v.Batches = combine(change.Batches, v.StartOffset)
	records, err := s.fitting(e.updateKey, encodeValue(typeUpdate, &v))
	if err != nil {
		return coordinator.Write{}, err
	}
	before := e.revocable
	e.addUpdate(&v)
	s.put(k, e)
	undo := func() {
		e.revocable = before
		s.put(k, e)
	}
	return e.track(before.summary(), coordinator.Write{Records: records, Undo: undo}), nil
}

// snapshot replaces the state of a share partition with v, and returns the write. e is nil for a new share partition.
func (s *shard) snapshot(k Key, e *entry, v value) (coordinator.Write, error) {
	isNew := e == nil
	summary := noSummary
	if isNew {
		e = &entry{}
	} else {
		summary = e.summary()
		v.snapshotEpoch = e.snapshotEpoch + 1
	}
	records, err := s.fitting(encodeKey(typeSnapshot, k), encodeValue(typeSnapshot, &v))
	if err != nil {
		return coordinator.Write{}, err
	}
	before := e.revocable
	e.setSnapshot(v)
	s.put(k, e)
	return e.track(summary, coordinator.Write{
		Records: records,
		Undo: func() {
			e.revocable = before
			if isNew {
				s.remove(k)
			} else {
				s.put(k, e)
			}
		},
		Done: func(step *coordinator.Step, offset int64, _ error) {
			e.snapshotOffset = offset
			schedule(&s.pruneAt, step.Now, s.c.o.PruneInterval)
		},
	}), nil
}

// tombstone removes a share partition, and returns the write.
func (s *shard) tombstone(k Key, e *entry) coordinator.Write {
	s.remove(k)
	s.deletions++
	return coordinator.Write{
		Records: []coordinator.Record{{Key: encodeKey(typeSnapshot, k)}},
		Undo: func() {
			s.put(k, e)
			s.deletions--
		},
		Done: func(step *coordinator.Step, _ int64, _ error) {
			s.deletions--
			schedule(&s.pruneAt, step.Now, s.c.o.PruneInterval)
		},
	}
}

// fitting returns the record if it fits in a batch. Left to the runtime, one that does not would also fail the writes after it.
func (s *shard) fitting(key, value []byte) ([]coordinator.Record, error) {
	records := []coordinator.Record{{Key: key, Value: value}}
	if limit := s.c.o.MaxBatch(); !coordinator.Fits(records, s.c.o.Codec, limit) {
		return nil, &AppendError{coordinator.TooLargeError(topic.ShareGroupState, limit)}
	}
	return records, nil
}

// write requests w, which has at most one record, and calls done with its outcome. w.Done runs only on success.
func (s *shard) write(step *coordinator.Step, w coordinator.Write, done func(error)) {
	committed, hasRecord := w.Done, w.Records != nil
	w.Done = func(step *coordinator.Step, offset int64, err error) {
		if err == nil && hasRecord {
			s.lastOffset = offset
			if committed != nil {
				committed(step, offset, nil)
			}
		}
		done(err)
	}
	step.Writes = append(step.Writes, w)
}
