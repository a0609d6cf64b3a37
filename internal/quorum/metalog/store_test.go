package metalog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A store is one node's Store, driven by a test in place of raft.
type store struct {
	*Log
	Snapshots *Snapshots
	State     *QuorumState
	store     *Store
	fs        *vfs.Mem
}

const clusterID = "LVQcuMjwTJeYGJVmtzDA1w"

// options returns the options of one of the voters 1, 2 and 3.
func options(fsys vfs.FS, id int32) Options {
	return Options{
		FS: fsys, Dir: "/data", NodeID: id, ClusterID: clusterID, Logger: slog.New(slog.DiscardHandler), SnapshotBytes: 700, Mode: mode.Voter, Voters: []int32{1, 2, 3},
		Now: func() time.Time { return time.UnixMilli(1700000000000 + int64(id)) }, // a different time on each node
	}
}

// mustOpen opens a store without preparing it.
func mustOpen(t testing.TB, o Options) *Store {
	t.Helper()
	s, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// openStore opens and prepares the store of one of the voters 1, 2 and 3.
func openStore(fsys *vfs.Mem, id int32) (*store, error) {
	s, _, err := Open(options(fsys, id))
	if err != nil {
		return nil, err
	}
	return &store{s.Log, s.Snapshots, s.State, s, fsys}, s.Prepare()
}

func newStore(t testing.TB, id int32) *store {
	t.Helper()
	fsys, _ := metatest.MemDir(t)
	return mustOpenStore(t, fsys, id)
}

func mustOpenStore(t testing.TB, fsys *vfs.Mem, id int32) *store {
	t.Helper()
	s, err := openStore(fsys, id)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.close() })
	return s
}

// next returns the index of the next entry.
func (s *store) next() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextIndexLocked()
}

// own returns entries as raft appends them on a leader.
func own(t testing.TB, index, term uint64, kinds ...raft.LogType) (logs []*raft.Log) {
	t.Helper()
	for i, kind := range kinds {
		log := &raft.Log{Index: index + uint64(i), Term: term, Type: kind}
		switch kind {
		case raft.LogCommand:
			log.Data = mustBatch(t, int32(term), metatest.TopicRecords(int(log.Index)))
		case raft.LogConfiguration:
			log.Data = raft.EncodeConfiguration(configurationOf([]int32{1, 2, 3}))
		}
		logs = append(logs, log)
	}
	return logs
}

func (s *store) mustStore(t testing.TB, logs ...*raft.Log) {
	t.Helper()
	if err := s.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
}

// entries returns entries as raft sends them to a follower.
func (s *store) entries(t testing.TB, from, to uint64) (logs []*raft.Log) {
	t.Helper()
	for index := from; index <= to; index++ {
		log := new(raft.Log)
		if err := s.GetLog(index, log); err != nil {
			t.Fatalf("entry %d: %v", index, err)
		}
		log.Data, log.Extensions = bytes.Clone(log.Data), bytes.Clone(log.Extensions)
		logs = append(logs, log)
	}
	return logs
}

// bytes returns the content of the segments.
func (s *store) bytes(t testing.TB) []byte {
	t.Helper()
	return metatest.LogBytes(t, s.fs, "/data", 0)
}

// Every type of entry can be stored, is read back in the form that raft needs, and has the same bytes on a follower
// with another id and clock.
func TestEntries(t *testing.T) {
	leader, follower := newStore(t, 1), newStore(t, 2)
	f := func(kind, want raft.LogType, controls ...record.ControlType) {
		t.Helper()
		index := leader.next()
		leader.mustStore(t, own(t, index, 3, kind)...)
		log := leader.entries(t, index, index)[0]
		batch := log.Data
		if want == raft.LogConfiguration {
			batch = log.Extensions
			if !sameVoters(raft.DecodeConfiguration(log.Data), configurationOf([]int32{1, 2, 3})) {
				t.Errorf("configuration %v", raft.DecodeConfiguration(log.Data))
			}
		}
		if log.Type != want || log.Term != 3 || record.Batch(batch).Verify() != nil || record.Batch(batch).LeaderEpoch() != 3 {
			t.Errorf("%v is read back as %v of term %d", kind, log.Type, log.Term)
		}
		var got []record.ControlType
		if record.Batch(batch).IsControl() {
			records, err := decodeControl(batch)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range records {
				got = append(got, r.kind)
			}
		}
		if !slices.Equal(got, controls) {
			t.Errorf("%v has control records %v, want %v", kind, got, controls)
		}
		follower.mustStore(t, log)
	}
	f(raft.LogNoop, raft.LogNoop, record.ControlLeaderChange)
	f(raft.LogCommand, raft.LogCommand)
	f(raft.LogBarrier, raft.LogCommand)
	f(raft.LogConfiguration, raft.LogConfiguration, record.ControlKRaftVersion, record.ControlKRaftVoters)
	f(raft.LogCommand, raft.LogCommand)
	if a, b := leader.bytes(t), follower.bytes(t); !bytes.Equal(a, b) || len(a) == 0 {
		t.Errorf("the leader's %d bytes differ from the follower's %d", len(a), len(b))
	}
}

// A follower stores only the exact continuation of its log, and a leader only entries that the log can represent. A
// rejected entry changes nothing.
func TestEntriesRejected(t *testing.T) {
	leader := newStore(t, 1)
	leader.mustStore(t, own(t, 1, 2, raft.LogNoop, raft.LogCommand, raft.LogConfiguration, raft.LogCommand)...)
	f := func(name string, index uint64, change func(*raft.Log)) {
		t.Helper()
		s := newStore(t, 2)
		if index > 1 {
			s.mustStore(t, leader.entries(t, 1, index-1)...)
		}
		logs := leader.entries(t, index, 4)
		change(logs[0])
		before := s.bytes(t)
		if err := s.StoreLogs(logs); err == nil {
			t.Errorf("%s: the entry was stored", name)
		}
		if !bytes.Equal(s.bytes(t), before) || s.fail.get() != nil {
			t.Errorf("%s: rejected, but the log has changed or failed: %v", name, s.fail.get())
		}
		s.mustStore(t, leader.entries(t, index, 4)...)
	}
	f("a byte changed", 2, func(l *raft.Log) { l.Data[len(l.Data)-1] ^= 1 })
	f("truncated", 2, func(l *raft.Log) { l.Data = l.Data[:len(l.Data)-1] })
	f("two batches", 2, func(l *raft.Log) { l.Data = append(l.Data, l.Data...) })
	f("another offset", 2, func(l *raft.Log) { record.Batch(l.Data).SetBaseOffset(7) })
	f("another epoch", 2, func(l *raft.Log) { record.Batch(l.Data).SetLeaderEpoch(3) })
	f("an earlier epoch", 2, func(l *raft.Log) { l.Term = 1; record.Batch(l.Data).SetLeaderEpoch(1) })
	f("another type", 2, func(l *raft.Log) { l.Type = raft.LogNoop })
	f("a no-op that is a command", 1, func(l *raft.Log) { l.Type = raft.LogCommand })
	f("other voters than in the batch", 3, func(l *raft.Log) { l.Data = raft.EncodeConfiguration(configurationOf([]int32{1})) })
	f("a wrong anchor", 1, func(l *raft.Log) {
		b, err := leaderChange{leader: 1, index: 9}.batch(2, 1)
		if err != nil {
			t.Fatal(err)
		}
		l.Data = b
	})
	f("a server that does not vote", 4, func(l *raft.Log) {
		c := configurationOf([]int32{1, 2, 3})
		c.Servers[1].Suffrage = raft.Nonvoter
		l.Type, l.Data = raft.LogConfiguration, raft.EncodeConfiguration(c)
	})
	for _, epoch := range []int32{1, 3} {
		f("a proposal of another epoch", 4, func(l *raft.Log) { l.Data = mustBatch(t, epoch, metatest.TopicRecords(4)) })
	}
	f("a deprecated entry type", 4, func(l *raft.Log) { l.Type, l.Data = raft.LogAddPeerDeprecated, nil })
}

// The edge cases of the raft.LogStore contract.
func TestLogStore(t *testing.T) {
	s := newStore(t, 1)
	f := func(name string, first, last uint64) {
		t.Helper()
		a, errA := s.FirstIndex()
		b, errB := s.LastIndex()
		if a != first || b != last || errA != nil || errB != nil {
			t.Errorf("%s: entries %d to %d, want %d to %d", name, a, b, first, last)
		}
		for _, index := range []uint64{first - 1, last + 1} {
			if err := s.GetLog(index, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
				t.Errorf("%s: entry %d: %v, want ErrLogNotFound", name, index, err)
			}
		}
	}
	mustDelete := func(first, last uint64) {
		t.Helper()
		if err := s.DeleteRange(first, last); err != nil {
			t.Error(err)
		}
	}
	f("empty", 0, 0)
	mustDelete(1, 9)
	commands := slices.Repeat([]raft.LogType{raft.LogCommand}, 9)
	s.mustStore(t, own(t, 1, 1, commands...)...)
	f("stored", 1, 9)
	s.snapshotTaken(3) // only entries that a snapshot covers may be deleted from the front
	mustDelete(0, 3)
	f("prefix deleted", 4, 9)
	mustDelete(8, 100)
	f("suffix deleted", 4, 7)
	mustDelete(1, 3)
	mustDelete(8, 9)
	f("same ranges deleted again", 4, 7)
	s.mustStore(t, own(t, 8, 2, raft.LogNoop, raft.LogCommand)...)
	f("appended", 4, 9)
	mustDelete(4, 9)
	f("everything deleted", 0, 0)
	s.mustStore(t, own(t, 4, 2, raft.LogCommand)...)
	f("appended", 4, 4)
	s.mustStore(t, own(t, 5, 2, raft.LogCommand, raft.LogCommand)...)
	if err := s.DeleteRange(5, 5); err == nil {
		t.Error("an entry was deleted from the middle")
	}
	s = newStore(t, 1)
	if err := s.StoreLogs(own(t, 2, 1, raft.LogCommand)); err == nil || s.fail.get() == nil {
		t.Errorf("a skipped index was accepted: %v", err)
	}
}

// A voter set is in effect from when it is appended until it is truncated. A snapshot has the voters at its end.
func TestVotersOfAnEntry(t *testing.T) {
	s := newStore(t, 1)
	voters := func(index uint64, ids ...int32) {
		t.Helper()
		log := own(t, index, 1, raft.LogConfiguration)
		log[0].Data = raft.EncodeConfiguration(configurationOf(ids))
		s.mustStore(t, log...)
	}
	f := func(want ...int32) {
		t.Helper()
		if got := idsOf(s.configuration()); !slices.Equal(got, want) {
			t.Errorf("voters %v, want %v", got, want)
		}
	}
	f(1, 2, 3)
	voters(1, 1, 2)
	s.mustStore(t, own(t, 2, 1, raft.LogCommand, raft.LogCommand)...)
	voters(4, 1, 2, 5)
	f(1, 2, 5)
	if err := s.snapshotAt(3); err != nil {
		t.Fatal(err)
	}
	if meta := s.Snapshots.metaOf(s.Snapshots.current()); !sameVoters(meta.Configuration, configurationOf([]int32{1, 2})) || meta.ConfigurationIndex != 1 {
		t.Errorf("the snapshot has the voters %v of index %d", meta.Configuration, meta.ConfigurationIndex)
	}
	s.close()
	s = mustOpenStore(t, s.fs, 1)
	f(1, 2, 5)
	if err := s.DeleteRange(4, 4); err != nil {
		t.Fatal(err)
	}
	f(1, 2)
	s.close()
	s = mustOpenStore(t, s.fs, 1)
	f(1, 2)
	if meta := s.Snapshots.metaOf(s.Snapshots.current()); meta.ConfigurationIndex != 1 || meta.Index != 3 {
		t.Errorf("after a restart the snapshot has index %d and voters of index %d", meta.Index, meta.ConfigurationIndex)
	}
}

// Epoch and vote are durable when the call returns, and survive a crash.
func TestStableStore(t *testing.T) {
	fsys, _ := metatest.MemDir(t)
	s := mustOpenStore(t, fsys, 2).State
	set := func(term uint64, candidate int32) {
		t.Helper()
		err := s.SetUint64([]byte(keyCurrentTerm), term)
		if candidate != NoNode {
			err = errors.Join(err, s.SetUint64([]byte(keyLastVoteTerm), term), s.Set([]byte(keyLastVoteCand), []byte(AddressOf(candidate))))
		}
		if err != nil {
			t.Error(err)
		}
	}
	f := func(term, voteTerm uint64, candidate string) {
		t.Helper()
		s = mustOpenStore(t, fsys.CrashClone(rand.New(rand.NewPCG(term, 7))), 2).State
		a, errA := s.GetUint64([]byte(keyCurrentTerm))
		b, errB := s.GetUint64([]byte(keyLastVoteTerm))
		c, errC := s.Get([]byte(keyLastVoteCand))
		if a != term || b != voteTerm || string(c) != candidate || errors.Join(errA, errB, errC) != nil {
			t.Errorf("term %d, vote in %d for %q, want %d, %d, %q", a, b, c, term, voteTerm, candidate)
		}
		s = mustOpenStore(t, fsys, 2).State
	}
	f(0, 0, "")
	set(1, NoNode)
	f(1, 0, "")
	set(2, 3)
	f(2, 2, "3")
	set(2, 3)
	f(2, 2, "3")
	set(4, NoNode)
	f(4, 0, "")
	set(4, 2) // a vote for itself does not make it the leader
	f(4, 4, "2")
	if s.data.LeaderID != NoNode {
		t.Errorf("a candidate is recorded as leader %d", s.data.LeaderID)
	}
	for key, value := range map[string]uint64{keyCurrentTerm: 3, keyLastVoteTerm: 5, "Other": 1} {
		if err := s.SetUint64([]byte(key), value); err == nil {
			t.Errorf("%s is set to %d in epoch 4", key, value)
		}
	}
	if err := s.Set([]byte(keyLastVoteCand), []byte("x")); err == nil {
		t.Error("a vote for an invalid address was accepted")
	}
}

// A model is the expected content of a log: the bytes of each entry, and the index of the snapshot before them.
type model struct {
	entries  map[uint64]string
	snapshot uint64
}

// modelOf returns the content of a log.
func modelOf(t testing.TB, s *store) model {
	t.Helper()
	m := model{map[uint64]string{}, s.Snapshots.current().index}
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	for _, log := range s.entries(t, max(first, 1), last) {
		m.entries[log.Index] = fmt.Sprint(log.Term, log.Type, log.Data, log.Extensions)
	}
	return m
}

// between checks that m can result from a crash during the step from a to b, and returns the violation or "". Entries
// that both have must be in m or its snapshot, every entry of m must be in one of them, and m must have no gap.
func (m model) between(a, b model) string {
	if m.snapshot != a.snapshot && m.snapshot != b.snapshot {
		return fmt.Sprintf("snapshot at %d, want %d or %d", m.snapshot, a.snapshot, b.snapshot)
	}
	for index, entry := range m.entries {
		if entry != a.entries[index] && entry != b.entries[index] {
			return fmt.Sprintf("entry %d was never stored", index)
		}
		if _, ok := m.entries[index-1]; !ok && index-1 > m.snapshot {
			return fmt.Sprintf("gap before entry %d", index)
		}
	}
	for index, entry := range a.entries {
		if _, ok := m.entries[index]; !ok && index > m.snapshot && b.entries[index] == entry {
			return fmt.Sprintf("entry %d is lost", index)
		}
	}
	return ""
}

// snapshotAt takes a snapshot as raft does.
func (s *store) snapshotAt(index uint64) error {
	var log raft.Log
	if err := s.GetLog(index, &log); err != nil {
		return err
	}
	sink, err := s.Snapshots.Create(1, index, log.Term, s.configuration(), 1, nil)
	if err != nil {
		return err
	}
	c, err := sink.(*snapshotSink).describe()
	if err == nil {
		err = writeCheckpoint(sink, c, slices.Values(metatest.TopicRecords(int(index))), metadata.LevelCurrent, int32(log.Term), 9)
	}
	if err := errors.Join(err, sink.Close()); err != nil {
		return err
	}
	return s.DeleteRange(1, index)
}

// receive installs the leader's snapshot as raft does.
func (s *store) receive(leader *store) error {
	meta, r, err := leader.Snapshots.Open(leader.Snapshots.current().id.String())
	if err != nil {
		return err
	}
	defer r.Close()
	sink, err := s.Snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if n, err := io.Copy(sink, r); err != nil || n != meta.Size {
		return errors.Join(err, sink.Cancel(), fmt.Errorf("%d bytes of %d", n, meta.Size))
	}
	return sink.Close()
}

// TestStoreModel compares a leader's and a follower's log with each other and with a model, across appends,
// truncations, snapshots and restarts.
func TestStoreModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		leaderFS, _ := metatest.MemDir(t)
		followerFS, _ := metatest.MemDir(t)
		leader, follower := mustOpenStore(t, leaderFS, 1), mustOpenStore(t, followerFS, 2)
		term := uint64(1)
		want := model{map[uint64]string{}, 0}
		reopen := func(s *store, id int32) *store {
			s.close()
			again, err := openStore(s.fs, id)
			if err != nil {
				rt.Fatal(err)
			}
			return again
		}
		defer func() { leader.close(); follower.close() }()
		rt.Repeat(map[string]func(*rapid.T){
			"append": func(rt *rapid.T) {
				kinds := rapid.SliceOfN(rapid.SampledFrom([]raft.LogType{raft.LogCommand, raft.LogCommand, raft.LogNoop, raft.LogBarrier, raft.LogConfiguration}), 1, 4).Draw(rt, "kinds")
				leader.mustStore(t, own(t, leader.next(), term, kinds...)...)
				for _, log := range leader.entries(t, leader.next()-uint64(len(kinds)), leader.next()-1) {
					want.entries[log.Index] = fmt.Sprint(log.Term, log.Type, log.Data, log.Extensions)
				}
			},
			"replicate": func(*rapid.T) {
				first, _ := leader.FirstIndex()
				if next := follower.next(); next < leader.next() && first > 0 && next >= first {
					follower.mustStore(t, leader.entries(t, next, leader.next()-1)...)
				} else if next < leader.next() {
					if err := follower.receive(leader); err != nil {
						rt.Fatal(err)
					}
				}
			},
			"truncate": func(rt *rapid.T) {
				first, _ := leader.FirstIndex()
				last, _ := leader.LastIndex()
				if last == 0 {
					return
				}
				from := rapid.Uint64Range(first, last).Draw(rt, "from")
				if follower.Snapshots.current().index >= from { // entries in a snapshot are committed
					return
				}
				if err := errors.Join(leader.DeleteRange(from, last), follower.DeleteRange(from, last)); err != nil {
					rt.Fatal(err)
				}
				for ; from <= last; from++ {
					delete(want.entries, from)
				}
				term++
			},
			"snapshot": func(rt *rapid.T) {
				last, _ := leader.LastIndex()
				var log raft.Log
				if leader.GetLog(last, &log) != nil || log.Type != raft.LogCommand {
					return
				}
				if err := leader.snapshotAt(last); err != nil {
					rt.Fatal(err)
				}
				want.snapshot = last
				clear(want.entries)
			},
			"restart": func(*rapid.T) { leader, follower = reopen(leader, 1), reopen(follower, 2) },
			"": func(rt *rapid.T) {
				if got := modelOf(t, leader); !equalModels(got, want) {
					rt.Fatalf("the leader has %d entries after snapshot %d, want %d after %d", len(got.entries), got.snapshot, len(want.entries), want.snapshot)
				}
				for index, entry := range modelOf(t, follower).entries {
					if w, ok := want.entries[index]; ok && w != entry {
						rt.Fatalf("entry %d differs on the follower", index)
					}
				}
				if follower.next() == leader.next() && follower.NextOffset() != leader.NextOffset() {
					rt.Fatalf("index %d is offset %d at the leader, %d at the follower", leader.next(), leader.NextOffset(), follower.NextOffset())
				}
			},
		})
	})
}

func equalModels(a, b model) bool {
	if a.snapshot != b.snapshot || len(a.entries) != len(b.entries) {
		return false
	}
	for index, entry := range a.entries {
		if b.entries[index] != entry {
			return false
		}
	}
	return true
}

// storeSteps returns the steps of a follower: it votes, stores the entries of the leader of epoch 1, truncates some of
// them for the leader of epoch 3, takes a snapshot, and receives another one that replaces its log.
func storeSteps(t *testing.T) []func(*store) error {
	old, leader := newStore(t, 1), newStore(t, 3)
	commands := func(n int) []raft.LogType { return slices.Repeat([]raft.LogType{raft.LogCommand}, n) }
	old.mustStore(t, own(t, 1, 1, raft.LogNoop)...)
	old.mustStore(t, own(t, 2, 1, commands(12)...)...)
	leader.mustStore(t, old.entries(t, 1, 5)...)
	leader.mustStore(t, own(t, 6, 3, raft.LogNoop, raft.LogConfiguration)...)
	leader.mustStore(t, own(t, 8, 3, commands(8)...)...)
	third := leader.entries(t, 1, 15)
	leader.mustStore(t, own(t, 16, 4, append([]raft.LogType{raft.LogNoop}, commands(9)...)...)...)
	if err := leader.snapshotAt(22); err != nil {
		t.Fatal(err)
	}
	first, last := old.entries(t, 1, 13), leader.entries(t, 23, 25)
	term := func(n uint64) func(*store) error {
		return func(s *store) error { return s.State.SetUint64([]byte(keyCurrentTerm), n) }
	}
	vote := func(n int32) func(*store) error {
		return func(s *store) error { return s.State.Set([]byte(keyLastVoteCand), []byte(AddressOf(n))) }
	}
	put := func(logs []*raft.Log) func(*store) error {
		return func(s *store) error { return s.StoreLogs(logs) }
	}
	return []func(*store) error{
		term(1), vote(1), put(first[:4]), put(first[4:]),
		func(s *store) error { // a clean shutdown
			s.store.writeEnd()
			return s.store.writeEpochs(filepath.Join(s.dir, checkpoint.LeaderEpochs))
		},
		term(3), vote(3), func(s *store) error { return s.DeleteRange(6, 13) }, put(third[5:]),
		func(s *store) error { return s.snapshotAt(11) },
		term(4), func(s *store) error { return s.receive(leader) }, put(last), term(5), vote(2),
	}
}

// TestStoreCrash crashes at every file operation of storeSteps. No stored entry is lost unless it was truncated,
// indexes keep their meaning, epoch and vote never go back, and the Inspection reports no lost metadata.
func TestStoreCrash(t *testing.T) {
	steps := storeSteps(t)
	s := newStore(t, 2)
	models, votes := []model{modelOf(t, s)}, []quorumStateData{s.State.data}
	for i, step := range steps {
		if err := step(s); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		models, votes = append(models, modelOf(t, s)), append(votes, s.State.data)
	}
	for seed := range uint64(3) {
		point := 0
		for ; ; point++ {
			rng := rand.New(rand.NewPCG(seed, uint64(point)))
			step, left := crashStore(t, steps, point, rng)
			if left == nil {
				break
			}
			checkCrashed(t, fmt.Sprintf("step %d, operation %d, seed %d", step, point, seed), left, models[step], models[step+1], votes[step])
		}
		t.Logf("%d crash points", point)
	}
}

// crashStore runs the steps until the given file operation crashes. It returns that step and the surviving files.
func crashStore(t *testing.T, steps []func(*store) error, point int, rng *rand.Rand) (int, *vfs.Mem) {
	t.Helper()
	fsys, _ := metatest.MemDir(t)
	s := mustOpenStore(t, fsys, 2)
	after := metatest.CrashHook(fsys, rng, point)
	defer fsys.SetHook(nil)
	for i, step := range steps {
		err := step(s)
		if left := after(); left != nil {
			return i, left
		}
		if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	return 0, nil
}

// checkCrashed opens and checks the files that survived a crash, then crashes and checks them again.
func checkCrashed(t *testing.T, when string, left *vfs.Mem, before, after model, state quorumStateData) {
	t.Helper()
	for range 2 {
		s, err := openStore(left, 2)
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		got, vote := modelOf(t, s), s.State.data
		if why := got.between(before, after); why != "" {
			t.Errorf("%s: %s", when, why)
		}
		if vote.LeaderEpoch < state.LeaderEpoch || vote.LeaderEpoch == state.LeaderEpoch && state.VotedID != NoNode && vote.VotedID != state.VotedID {
			t.Errorf("%s: epoch %d with a vote for %d has become %d with one for %d", when, state.LeaderEpoch, state.VotedID, vote.LeaderEpoch, vote.VotedID)
		}
		if e := s.store.Inspection(); len(e.EndOffsets) > 0 {
			t.Errorf("%s: the inspection reports lost metadata: %+v", when, e.EndOffsets)
		}
		s.close()
		before, after, left = got, got, left.CrashClone(rand.New(rand.NewPCG(1, 1)))
	}
}

func mustBatch(t testing.TB, epoch int32, records []metadata.Record) []byte {
	t.Helper()
	b, err := ProposedBatch(records, metadata.LevelCurrent, epoch, 1)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Open narrows Voter to OnlyVoter if no other node has a vote, and keeps the other modes.
func TestMode(t *testing.T) {
	f := func(name string, want mode.Mode, formatted []VoterInfo, change func(*Options)) {
		t.Helper()
		fsys, dir := metatest.MemDir(t)
		if formatted != nil {
			b, err := BootstrapCheckpoint(nil, formatted, 1)
			if err != nil {
				t.Fatal(err)
			}
			touch(t, fsys, dir)
			metatest.OverwriteFile(t, fsys, filepath.Join(logDir(dir), bootstrapID.String()+checkpoint.SnapshotSuffix), b)
		}
		o := options(fsys, 1)
		o.DirectoryID = uuid.UUID{1}
		change(&o)
		if got := mustOpen(t, o).Mode(); got != want {
			t.Errorf("%s: got mode %d, want %d", name, got, want)
		}
	}
	self := []VoterInfo{{Identity: Identity{1, uuid.UUID{1}}}}
	f("one of three voters", mode.Voter, nil, func(*Options) {})
	f("the only static voter", mode.OnlyVoter, nil, func(o *Options) { o.Voters = []int32{1} })
	f("another node is the only voter", mode.Voter, nil, func(o *Options) { o.Voters = []int32{2} })
	f("the only formatted voter", mode.OnlyVoter, self, func(*Options) {})
	f("the only voter has another directory", mode.Voter, self, func(o *Options) { o.DirectoryID = uuid.UUID{2} })
	f("takeover", mode.OnlyVoter, nil, func(o *Options) { o.TakeOver = true })
	f("standalone", mode.Standalone, nil, func(o *Options) { o.Mode = mode.Standalone })
	f("observer", mode.Observer, self, func(o *Options) { o.Mode = mode.Observer })
}
