package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	sourceEpoch    = 3
	tombstonesKept = time.Minute
)

// A scriptedSource serves a log of servedFrom, one batch for each fetch.
type scriptedSource struct {
	Leader
	log          *scriptedLog
	startUnknown atomic.Bool
}

func (s *scriptedSource) Fetch(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	sent := q.Partitions[0]
	a := ResponsePartition{PartitionID: sent.PartitionID, LogStart: s.log.start, HighWatermark: s.log.end}
	if s.startUnknown.Load() {
		a.LogStart = -1
	}
	b, err := s.log.read(sent.Offset)
	switch {
	case sent.Offset < s.log.start || sent.Offset > s.log.end:
		a.Err = commitlog.ErrOffsetOutOfRange
	case b == nil:
		err = backoff.Sleep(ctx, q.MaxWait)
	default:
		a.Records = append(a.Records, b...)
	}
	return &LeaderResponse{Partitions: []ResponsePartition{a}}, err
}

func (s *scriptedSource) LogOffsets(context.Context, string, int32, int32) (start, end int64, _ error) {
	return s.log.start, s.log.end, nil
}

func (s *scriptedSource) EpochEnd(_ context.Context, _ string, _, _, epoch int32) (EpochEnd, error) {
	return EpochEnd{epoch, s.log.epochEnd(epoch)}, nil
}

func (s *scriptedSource) Close() {}

// A mirroredLog is the only replica of a mirrored partition. It was last caught up when the test began.
type mirroredLog struct {
	*testManager
	p       *Partition
	topic   mirrorstate.Topic
	source  *scriptedSource
	order   MirrorOrder
	skipped string
}

// withMirroredLog runs a subtest on a copy and a source in the notation of servedFrom. The facts can be compacted, local (retention),
// failback, and late, which means that the copy has been behind for longer than the source keeps tombstones.
func withMirroredLog(t *testing.T, name, copied, source, facts string, test func(m *mirroredLog)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			m := &mirroredLog{testManager: newTestManager(t, func(c *commitlog.Config) { c.Compact = strings.Contains(facts, "compacted") })}
			defer m.Close()
			m.topic = mirrorstate.Topic{
				Mirror: "m", State: mirroring.Mirroring, LocalRetention: strings.Contains(facts, "local"), Adopted: strings.Contains(facts, "failback"),
			}
			replicas := []int32{testNode}
			m.apply(&metadata.TopicRecord{Name: "t", TopicID: topicID(1)}, mirrorstate.Record(mirrorstate.TopicKey(topicID(1)), m.topic),
				&metadata.PartitionRecord{TopicID: topicID(1), Leader: testNode, Replicas: replicas, ISR: replicas, LeaderEpoch: sourceEpoch + metadata.EpochMargin})
			m.p = m.partition("t")
			ours, data := servedFrom(t, copied)
			_, err := m.p.AppendRestored(t.Context(), &mirroring.Batches{LogStart: ours.start, After: ours.start, Records: data})
			wantError(t, err, nil)
			m.connect(source)
			if !m.topic.Adopted && ours.end > 0 {
				m.order.CaughtUp = mirrorstate.CaughtUp{Time: time.Now().UnixMilli(), End: ours.end}
			}
			if strings.Contains(facts, "late") {
				time.Sleep(tombstonesKept + time.Millisecond)
			}
			test(m)
		})
	})
}

func (m *mirroredLog) connect(source string) {
	theirs, _ := servedFrom(m.t, source)
	m.source = &scriptedSource{log: theirs}
	m.order = MirrorOrder{Broker: 1, Epoch: sourceEpoch, Source: &Source{
		Follow: FollowOptions{
			Leader: func(int32, int) Leader { return m.source }, BrokerEpoch: func() int64 { return NoBrokerEpoch },
			MaxWait: time.Second, MinBytes: 1, MaxBytes: 1 << 20, PartitionMaxBytes: 1 << 20, Backoff: time.Second,
		},
		Changed:        func() {},
		TombstonesKept: func(*Partition) (time.Duration, error) { return tombstonesKept, nil },
		RequireRepair: func(_ *Partition, end, _ int64) error {
			m.skipped = fmt.Sprint(", repair below ", end)
			return nil
		},
		Skip: func(_ *Partition, first, end int64) error {
			m.skipped = fmt.Sprintf(", skipped [%d,%d)", first, end)
			return nil
		},
	}}
}

// fetch lets the mirror run for some seconds, and describes the copy and its status.
func (m *mirroredLog) fetch() string {
	m.p.Mirror(&m.order)
	time.Sleep(5 * time.Second)
	synctest.Wait()
	if !m.topic.LocalRetention {
		wantError(m.t, m.p.FollowSourceStart(math.MaxInt64), nil)
	}
	text := m.contents() + m.skipped
	if len(m.logs.SetAsideEntries()) > 0 {
		text += ", set aside"
	}
	switch s := m.p.MirrorStatus(); {
	case s.Failure != nil && s.Failure.CopyAgain:
		return text + ", incomplete"
	case s.Failure != nil:
		return text + ", diverged"
	case !s.Verified:
		return text + ", waiting"
	}
	return text
}

// contents returns the offset and the key of each record.
func (m *mirroredLog) contents() string {
	log := m.p.log.Load()
	var words []string
	for b := range record.Batches(logBytes(m.t, log, log.Offsets().End)) {
		for r := range b.Records() {
			key := string(r.Key)
			if b.IsControl() {
				key = "marker"
			}
			words = append(words, fmt.Sprint(r.Offset, key))
		}
	}
	return fmt.Sprint(words)
}

func (m *mirroredLog) want(got any, want string) {
	m.t.Helper()
	if text := fmt.Sprint(got); text != want {
		m.t.Errorf("got %s, want %s", text, want)
	}
}

func TestMirrorContinuesOnlyItsOwnHistory(t *testing.T) {
	f := func(name, copied, source, facts, want string) {
		withMirroredLog(t, name, copied, source, facts, func(m *mirroredLog) { m.want(m.fetch(), want) })
	}
	f("first copy", "", "1a 2b", "", "[0a 1b]")
	f("first copy after retention", "", "_ _ 1c", "", "[2c]")
	f("prefix", "1a", "1a 1b 2c", "late", "[0a 1b 2c]")
	f("equal", "1a 1b", "1a 1b", "", "[0a 1b]")
	f("other last record", "1a 1b", "1a 1x 1c", "", "[0a 1b], diverged")
	f("same record in a later epoch", "1a 1b", "1a 2b", "", "[0a 1b], diverged")
	f("source lacks one record", "1a 1b", "1a", "", "[0a 1b], diverged")
	f("source is empty", "1a 1b", "", "", "[0a 1b], diverged")

	f("deleted", "1a 1b", "_ 1b", "", "[1b]")
	f("deleted with local retention", "1a 1b", "_ 1b", "local", "[0a 1b]")
	f("deleted up to the end", "1a 1b", "_ _ 2c", "", "[2c]")
	f("source is in an earlier epoch", "1a 4b", "_ _ 3c", "", "[0a 1b], diverged")
	f("deleted before it was copied", "1a", "_ _ 1c", "", "[2c], skipped [1,2)")
	f("likewise, with an empty copy", "_", "_ _ 1c", "local", "[2c], skipped [1,2)")
	f("likewise, with local retention", "1a", "_ _ 1c", "local", "[0a 2c], skipped [1,2)")
	f("a marker may have been deleted", "1a*", "_ _ 1c", "local", "[0a 1marker 2c], skipped [1,2)")
	f("a tombstone may have been deleted", "1a", "_ _ 1c", "local compacted", "[0a 2c], skipped [1,2)")

	f("compacted ahead", "1a", "1a 1 1b", "compacted", "[0a 2b]")
	f("a tombstone may have expired", "1a", "1a 1 1b", "compacted late", "[0a 2b], repair below 3")
	f("a marker has expired", "1a* 1b", "1 1b 1 1c", "compacted late", "[0a 1b 2marker 3c], repair below 4")
	f("a marker cannot have expired", "1a* 1b", "1a* 1b 1 1c", "compacted late", "[0a 1b 3c], repair below 4")
	f("last record compacted", "3a 3b", "3a 3 3b", "compacted", "[0a 1b 2b]")
	f("last record missing without compaction", "1a 1b", "1a 1 1b", "", "[0a 1b], diverged")
	f("last record replaced and compacted", "1a 1b", "1a 2 2b", "compacted", "[0a 1b], diverged")

	f("failback", "1a", "1a 2b", "failback", "[0a 1b]")
	f("failback without a common record", "1a", "_ 2b", "failback", "[0a], incomplete")
	f("failback of an empty log", "_", "_ 2b", "failback", "[1b]")
	f("failback of an empty log to a longer one", "_", "1a 2b", "failback", "[], incomplete")
}

func TestFailbackWaitsForTheSourcesLogStart(t *testing.T) {
	withMirroredLog(t, "empty log", "_", "_ 2b", "failback", func(m *mirroredLog) {
		m.source.startUnknown.Store(true)
		m.want(m.fetch(), "[], waiting")
		m.source.startUnknown.Store(false)
		m.want(m.fetch(), "[1b]")
	})
}

func TestGapsEnd(t *testing.T) {
	const none = -1
	f := func(want int64, batches ...[]int64) {
		t.Helper()
		var set []byte
		for _, offsets := range batches {
			b := record.NewBuilder(record.BuilderOptions{BaseOffset: offsets[0]})
			for _, offset := range offsets {
				wantError(t, b.Append(record.Record{Offset: offset}), nil)
			}
			set = append(set, b.Build()...)
		}
		if got, found := gapsEnd(set, 5); found != (want != none) || found && got != want {
			t.Errorf("%v: got %d (found: %t), want %d", batches, got, found, want)
		}
	}
	f(none)
	f(none, []int64{5, 6}, []int64{7})
	f(7, []int64{6}, []int64{7})
	f(9, []int64{6}, []int64{8})
	f(9, []int64{5}, []int64{6, 8})
}

// The log has the offsets 0 and 1.
func TestRestoreFailsOnBatchesThatDoNotFit(t *testing.T) {
	at := func(offset int64, epoch int32) []byte {
		b := keyedBatch(t, "x")
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(epoch)
		return b
	}
	f := func(name string, after int64, records []byte, want string) {
		withMirroredLog(t, name, "1a 1b", "", "", func(m *mirroredLog) {
			_, err := m.p.AppendRestored(m.t.Context(), &mirroring.Batches{After: after, Records: records})
			got := m.contents()
			if _, final := errors.AsType[*MirrorFailure](err); final {
				got, err = got+", failed", nil
			}
			wantError(m.t, err, nil)
			m.want(got, want)
		})
	}
	f("next batch", 2, at(2, 1), "[0a 1b 2x]")
	f("repeated request", 1, at(1, 1), "[0a 1b]")
	f("overlap", 2, at(1, 1), "[0a 1b], failed")
	f("out of order", 2, slices.Concat(at(3, 1), at(2, 1)), "[0a 1b], failed")
	f("epoch of this cluster", 2, at(2, sourceEpoch+metadata.EpochMargin), "[0a 1b], failed")
	flipped := at(2, 1)
	flipped[record.HeaderSize] ^= 1
	f("bit flip", 2, flipped, "[0a 1b], failed")
}

// killUnsynced returns the disk of a killed broker whose logs may have had unsynced records.
func killUnsynced(t *testing.T, fsys *vfs.Mem) *vfs.Mem {
	fsys = fsys.Kill()
	wantError(t, fsys.Remove("data/gregor-clean-state"), nil)
	return fsys
}

// A power loss has taken offset 1 of a log that ends at 3.
func TestLeaderWithOtherCopiesTruncatesAtAHole(t *testing.T) {
	f := func(mirrored bool, leader int32, wantEnd, wantEpochEnd int64, others ...int32) {
		t.Helper()
		fsys, replicas := vfs.NewMem(), append(others, testNode)
		openTestManager(t, fsys, nil).create("t", 1, metadata.NoLeader, replicas, replicas)
		fsys = killUnsynced(t, fsys)
		for base, text := range map[int64]string{0: "1a", 2: "_ _ 1c"} {
			_, data := servedFrom(t, text)
			wantError(t, vfs.WriteFileAtomic(fsys, "data/t-0/"+segment.Name(base, segment.LogFile, ""), data), nil)
		}
		b := openTestManager(t, fsys, nil)
		defer b.Close()
		records := []metadata.Record{
			&metadata.TopicRecord{Name: "t", TopicID: topicID(1)},
			&metadata.PartitionRecord{TopicID: topicID(1), Leader: leader, Replicas: replicas, ISR: replicas, LeaderEpoch: sourceEpoch + metadata.EpochMargin},
		}
		if mirrored {
			records = append(records, mirrorstate.Record(mirrorstate.TopicKey(topicID(1)), mirrorstate.Topic{Mirror: "m", State: mirroring.Mirroring}))
		}
		b.apply(records...)
		if got := b.partition("t").log.Load().Offsets().End; got != wantEnd {
			t.Errorf("mirrored %t, leader %d: got the log end %d, want %d", mirrored, leader, got, wantEnd)
		}
		_, got := b.partition("t").log.Load().EpochEndOffset(1)
		if got != wantEpochEnd {
			t.Errorf("mirrored %t, leader %d of %v: got the epoch end %d, want %d", mirrored, leader, replicas, got, wantEpochEnd)
		}
	}
	f(true, testNode, 1, 1)
	f(true, metadata.NoLeader, 3, 3)
	f(false, testNode, 3+topic.OffsetMargin, 3)
	f(false, testNode, 3+topic.OffsetMargin, 1, testNode+1)
	f(false, metadata.NoLeader, 3, 3, testNode+1)
}

// A power loss has taken offset 1 of a copy that ends at 3, and the source is unreachable.
func TestMirrorLeaderServesAfterTruncatingAtAHole(t *testing.T) {
	const follower = testNode + 1
	replicas := []int32{testNode, follower}
	fsys := vfs.NewMem()
	openTestManager(t, fsys, nil).create("t", 1, metadata.NoLeader, replicas, replicas)
	fsys = killUnsynced(t, fsys)
	for base, text := range map[int64]string{0: "1a", 2: "_ _ 1c"} {
		_, data := servedFrom(t, text)
		wantError(t, vfs.WriteFileAtomic(fsys, "data/t-0/"+segment.Name(base, segment.LogFile, ""), data), nil)
	}
	b := openTestManager(t, fsys, nil)
	defer b.Close()
	b.apply(
		&metadata.TopicRecord{Name: "t", TopicID: topicID(1)},
		mirrorstate.Record(mirrorstate.TopicKey(topicID(1)), mirrorstate.Topic{Mirror: "m", State: mirroring.Mirroring}),
		&metadata.PartitionRecord{
			TopicID:     topicID(1),
			Leader:      testNode,
			Replicas:    replicas,
			ISR:         []int32{testNode},
			LeaderEpoch: sourceEpoch + metadata.EpochMargin,
		})
	p := b.partition("t")

	q := Lookup{Timestamp: commitlog.Latest, Isolation: commitlog.ReadUncommitted, LeaderEpoch: NoEpoch}
	latest, err := p.Lookup(q)
	if err != nil || latest.Offset != 1 {
		t.Errorf("got the latest offset %d and the error %v, want 1", latest.Offset, err)
	}
	log := p.log.Load()
	v := p.fullView(log, log.Offsets())
	if p.State().lacksCommitted(&ReplicaState{ID: follower, LogEnd: v.End}, &v) {
		t.Error("a follower with all of the leader's records cannot join the ISR")
	}
}

func TestMirrorRecovery(t *testing.T) {
	f := func(name, copied, source, facts, wantKept, want string) {
		withMirroredLog(t, name, copied, source, facts, func(m *mirroredLog) {
			keep, whole, err := SourcePartition{m.p, m.source, sourceEpoch}.PlanRecovery(m.t.Context())
			wantError(m.t, err, nil)
			_, err = m.p.SetAsideMirrored(NoEpoch, keep, whole, "test")
			wantError(m.t, err, nil)
			m.want(m.contents(), wantKept)
			m.want(m.fetch(), want)
			_, err = m.p.SetAsideMirrored(NoEpoch, 0, true, "while it is being fetched")
			wantError(m.t, err, errNotFollowing)
		})
	}
	f("equal", "1a 1b", "1a 1b 1c", "compacted", "[0a 1b]", "[0a 1b 2c]")
	f("diverged", "1a 1b 1c 1d", "1a 1b 2x 2y", "", "[0a 1b]", "[0a 1b 2x 3y], set aside")
	f("truncated", "1a 1b", "1a", "", "[0a]", "[0a], set aside")
	f("nothing in common", "1a 1b", "1x 1y", "", "[]", "[0x 1y], set aside")
	f("diverged and compacted", "1a 1b", "1a 2x", "compacted", "[]", "[0a 1x], set aside")
}

func TestMirrorComparison(t *testing.T) {
	f := func(name, copied, source, facts string, want mirroring.Comparison) {
		withMirroredLog(t, name, copied, source, facts, func(m *mirroredLog) {
			var got mirroring.Comparison
			wantError(m.t, SourcePartition{m.p, m.source, sourceEpoch}.Compare(m.t.Context(), &got, time.Now(), func(int) error { return nil }), nil)
			want.Complete = true
			m.want(got, fmt.Sprint(want))
		})
	}
	f("overlap", "1a 1b 1c", "_ 1b 1c 1d", "", mirroring.Comparison{First: 1, Next: 3, Batches: 2})
	f("common gap", "1a 1 1c", "1a 1 1c", "", mirroring.Comparison{Next: 3, Batches: 2})
	f("compacted on each side", "1 1b 1a 1b", "1a 1 1a 1b", "compacted", mirroring.Comparison{Next: 4, Batches: 2, Compacted: 2})
	f("different", "1a 1b 1c", "1a 1x 1c", "", mirroring.Comparison{Next: 1, Batches: 1, Difference: "the batches at offset 1 differ"})
}

func TestPromotionEndsCopiedProducers(t *testing.T) {
	f := func(name, copied string, mayIssue bool, want string) {
		withMirroredLog(t, name, copied, "", "", func(m *mirroredLog) {
			end := func() (int64, int64, error) {
				return m.p.EndCopiedProducers(m.t.Context(), NoEpoch, func(int64) bool { return mayIssue })
			}
			_, _, err := end()
			wantError(m.t, err, errNotFollowing)
			_, err = m.p.Append(set(m.t, "x"), client)
			wantError(m.t, err, ErrMirrored)
			m.topic.State, m.topic.Epoch = mirroring.Promoting, m.p.State().LeaderEpoch
			m.apply(mirrorstate.Record(mirrorstate.TopicKey(topicID(1)), m.topic))
			for range 2 { // a repetition adds no marker
				at, markers, err := end()
				wantError(m.t, err, nil)
				m.want([]any{at, markers, len(m.p.OpenTransactions())}, want)
			}
			_, err = m.p.Append(set(m.t, "x"), client)
			wantError(m.t, err, ErrPromoting)
		})
	}
	f("foreign producer", "1a", false, "[1 0 0]")
	f("its open transaction", "1a*", false, "[1 1 0]")
	f("producer ID that this cluster may issue", "1a", true, "[1 2 0]")
}
