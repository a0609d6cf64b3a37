package replica

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// A replicaHarness runs several Managers over real in-memory logs, with a minimal controller. The Managers fetch from
// each other by function calls. It must run in a testing/synctest bubble.
type replicaHarness struct {
	t      testing.TB
	nodes  map[int32]*harnessNode
	config commitlog.Config
	change func(*Options)

	mu  sync.Mutex // guards img
	img *metadata.Image
}

// A harnessNode is one broker of a replicaHarness.
type harnessNode struct {
	h    *replicaHarness
	id   int32
	fs   *vfs.Mem
	logs *logdir.Manager

	learning sync.Mutex      // held while metadata is applied; guards the next two fields
	img      *metadata.Image // applied last
	running  *incarnation    // nil while the broker is down

	wire struct {
		sync.Mutex
		broken  map[int32]bool // unreachable leaders
		fetches int
		lose    func() bool   // reports whether to drop a message; nil drops none
		held    chan struct{} // fetches wait until it is closed; may be nil
	}
}

// An incarnation is one run of a harnessNode, from startup to shutdown.
type incarnation struct {
	*Manager
	sessions *Sessions
	epoch    atomic.Int64
	ctx      context.Context
	cancel   context.CancelFunc
}

// current returns the running incarnation, or nil if the broker is down.
func (n *harnessNode) current() *incarnation {
	n.learning.Lock()
	defer n.learning.Unlock()
	return n.running
}

var errUnreachable = errors.New("unreachable")

func newReplicaHarness(t testing.TB, n int, change func(*Options)) *replicaHarness {
	t.Helper()
	h := &replicaHarness{t: t, nodes: map[int32]*harnessNode{}, img: metadata.NewImage("test-cluster"), config: commitlog.DefaultConfig(), change: change}
	for id := int32(1); id <= int32(n); id++ {
		node := &harnessNode{h: h, id: id, fs: vfs.NewMem()}
		node.wire.broken = map[int32]bool{}
		h.nodes[id] = node
	}
	for _, id := range h.ids() {
		h.nodes[id].start()
	}
	t.Cleanup(func() {
		for _, id := range h.ids() {
			h.nodes[id].stop(h.t)
		}
	})
	return h
}

func (h *replicaHarness) ids() (ids []int32) {
	for id := range h.nodes {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// image returns the newest metadata.
func (h *replicaHarness) image() *metadata.Image {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.img
}

// commit applies the records that decide returns for the newest metadata, and delivers the result to all brokers.
func (h *replicaHarness) commit(decide func(*metadata.Image) []metadata.Record) *metadata.Image {
	h.mu.Lock()
	records := decide(h.img)
	img, _, err := h.img.Apply(records, h.img.Offset+int64(len(records)), 1)
	if err != nil {
		panic(err)
	}
	h.img = img
	h.mu.Unlock()
	for _, id := range h.ids() {
		h.nodes[id].learn()
	}
	return img
}

// learn applies the newest metadata.
func (n *harnessNode) learn() {
	n.learning.Lock()
	defer n.learning.Unlock()
	if n.running == nil {
		return
	}
	img := n.h.image()
	if err := n.running.Apply(metadata.Diff(n.img, img)); err != nil {
		n.h.t.Error(err)
	}
	n.img = img
}

func (n *harnessNode) start() {
	cfg := logdir.DefaultConfig()
	cfg.FS, cfg.Dirs, cfg.NodeID = n.fs, []string{"data"}, n.id
	logs, err := logdir.Open(cfg)
	if err != nil {
		n.h.t.Fatal(err)
	}
	if err := logs.Load(context.Background(), logdir.LoadOptions{LogConfig: func(string) commitlog.Config { return n.h.config }}); err != nil {
		n.h.t.Fatal(err)
	}
	n.logs = logs
	r := &incarnation{sessions: NewSessions(SessionOptions{Slots: 100})}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	o := Options{
		NodeID: n.id, Logs: logs, LogConfig: func(string) commitlog.Config { return n.h.config }, AlterPartition: n.alterPartition,
		Follow: FollowOptions{
			Leader:      func(broker int32, _ int) Leader { return &callLeader{n: n, to: broker} },
			BrokerEpoch: r.epoch.Load,
			MaxWait:     500 * time.Millisecond, MinBytes: 1, MaxBytes: 10 << 20, PartitionMaxBytes: 1 << 20, Backoff: time.Second,
		},
	}
	if n.h.change != nil {
		n.h.change(&o)
	}
	r.Manager = NewManager(o)
	n.learning.Lock()
	n.running, n.img = r, metadata.NewImage("test-cluster")
	n.learning.Unlock()
	n.h.commit(func(img *metadata.Image) []metadata.Record {
		b := metadata.NewRegisterBrokerRecord()
		b.BrokerID, b.BrokerEpoch, b.Fenced = n.id, img.Offset+1, false
		r.epoch.Store(b.BrokerEpoch)
		return append([]metadata.Record{b}, electLeaderless(img, n.id)...)
	})
	r.Start()
}

// stop shuts the broker down cleanly if it is running.
func (n *harnessNode) stop(t testing.TB) {
	if !n.down() {
		return
	}
	if err := n.logs.Close(context.Background()); err != nil {
		t.Error(err)
	}
}

// kill crashes the broker. If power is not nil, unsynced data may be lost too.
func (n *harnessNode) kill(power *rand.Rand) {
	old := n.fs
	n.fs = old.Kill()
	n.down()
	n.logs.Close(context.Background())
	if power != nil {
		n.fs = n.fs.CrashClone(power)
	}
	n.h.commit(func(img *metadata.Image) []metadata.Record { return fence(img, n.id) })
}

func (n *harnessNode) down() bool {
	n.learning.Lock()
	was := n.running
	n.running = nil
	n.learning.Unlock()
	if was == nil {
		return false
	}
	was.cancel()
	was.Close()
	return true
}

// fence returns the records that fence a broker. It leaves every ISR that has other members, and its partitions get new
// leaders.
func fence(img *metadata.Image, id int32) (list []metadata.Record) {
	c := metadata.NewBrokerRegistrationChangeRecord()
	c.BrokerID, c.BrokerEpoch, c.Fenced = id, img.Broker(id).Epoch, 1
	list = append(list, c)
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			isr := slices.DeleteFunc(slices.Clone(p.ISR), func(r int32) bool { return r == id })
			r := metadata.NewPartitionChangeRecord()
			r.TopicID, r.PartitionID = t.ID, int32(i)
			if len(isr) > 0 {
				r.ISR = isr
			}
			if p.Leader == id {
				r.Leader = liveOf(img, isr, id)
			}
			list = append(list, r)
		}
	}
	return list
}

func liveOf(img *metadata.Image, ids []int32, but int32) int32 {
	for _, id := range ids {
		if b := img.Broker(id); id != but && b.Active() {
			return id
		}
	}
	return -1
}

// electLeaderless returns the records that elect a returning broker in the leaderless partitions whose ISR contains it.
func electLeaderless(img *metadata.Image, id int32) (list []metadata.Record) {
	for t := range img.Topics() {
		for i, p := range t.Partitions {
			if p.Leader < 0 && slices.Contains(p.ISR, id) {
				r := metadata.NewPartitionChangeRecord()
				r.TopicID, r.PartitionID, r.Leader = t.ID, int32(i), id
				list = append(list, r)
			}
		}
	}
	return list
}

// alterPartition handles ISR changes as the controller does (KIP-497).
func (n *harnessNode) alterPartition(_ context.Context, changes []ISRRequest) ([]ISRResponse, error) {
	responses := make([]ISRResponse, len(changes))
	img := n.h.commit(func(img *metadata.Image) (list []metadata.Record) {
		for i, c := range changes {
			p := img.TopicByID(c.TopicID).Partitions[c.Index]
			switch {
			case c.LeaderEpoch != p.LeaderEpoch:
				responses[i].Err = ErrFencedLeaderEpoch
			case c.PartitionEpoch != p.PartitionEpoch:
				responses[i].Err = ErrInvalidUpdateVersion
			case slices.ContainsFunc(c.ISR, func(id int32) bool { return !img.Broker(id).Active() }):
				responses[i].Err = ErrIneligibleReplica
			default:
				r := metadata.NewPartitionChangeRecord()
				r.TopicID, r.PartitionID, r.ISR = c.TopicID, c.Index, c.ISR
				list = append(list, r)
			}
		}
		return list
	})
	for i, c := range changes {
		p := img.TopicByID(c.TopicID).Partitions[c.Index]
		responses[i].ISR, responses[i].LeaderEpoch, responses[i].PartitionEpoch = p.ISR, p.LeaderEpoch, p.PartitionEpoch
	}
	return responses, nil
}

// create adds a topic with replicas on all brokers. Leaders are assigned round-robin.
func (h *replicaHarness) create(name string, id byte, partitions int) {
	h.commit(func(*metadata.Image) []metadata.Record {
		t := metadata.NewTopicRecord()
		t.Name, t.TopicID = name, topicID(id)
		list := []metadata.Record{t}
		for i := range partitions {
			p := metadata.NewPartitionRecord()
			p.PartitionID, p.TopicID = int32(i), t.TopicID
			for r := range h.ids() {
				p.Replicas = append(p.Replicas, h.ids()[(i+r)%len(h.ids())])
			}
			p.ISR, p.Leader = p.Replicas, p.Replicas[0]
			p.LeaderEpoch, p.PartitionEpoch = 0, 0
			list = append(list, p)
		}
		return list
	})
}

// lead elects a leader for a partition of topic t in a new epoch. It also sets the ISR, if one is given.
func (h *replicaHarness) lead(i, leader int32, isr ...int32) {
	h.commit(func(img *metadata.Image) []metadata.Record {
		r := metadata.NewPartitionChangeRecord()
		r.TopicID, r.PartitionID, r.Leader, r.ISR = img.Topic("t").ID, i, leader, isr
		return []metadata.Record{r}
	})
}

// log returns a node's log of a partition of t.
func (n *harnessNode) log(i int32) *commitlog.Log {
	p, err := n.current().Partition(topic.Partition{Topic: "t", Partition: i})
	if err != nil {
		n.h.t.Fatal(err)
	}
	log, err := p.Log()
	if err != nil {
		n.h.t.Fatal(err)
	}
	return log
}

// logBytes returns the batches of a log below end, which must be a batch boundary.
func logBytes(t testing.TB, log *commitlog.Log, end int64) (all []byte) {
	t.Helper()
	for offset := log.Offsets().LogStart; offset < end; {
		r, err := log.Read(offset, 1<<30, commitlog.ReadLogEnd, segment.WholeFirst)
		if err != nil {
			t.Fatal(err)
		}
		set := make([]byte, r.Slice.Size())
		if _, err := r.Slice.ReadAt(set, 0); err != nil {
			t.Fatal(err)
		}
		r.Slice.Release()
		if len(set) == 0 {
			t.Fatalf("nothing to read at %d below %d", offset, end)
		}
		for b := range record.Batches(set) {
			if b.BaseOffset() >= end {
				return all
			}
			all = append(all, b...)
			offset = b.LastOffset() + 1
		}
	}
	return all
}

// append appends records one at a time with acks=all. The node must be the partition's leader.
func (n *harnessNode) append(t testing.TB, i int32, values ...string) error {
	r := n.current()
	if r == nil {
		return errUnreachable
	}
	p, err := r.Partition(topic.Partition{Topic: "t", Partition: i})
	if err != nil {
		return err
	}
	all := client
	all.AllInSync = true
	for _, v := range values {
		info, err := p.Append(setOf(t, v), all)
		if err != nil {
			return err
		}
		if err := p.AwaitCommitted(t.Context(), p.Tenure(), info.LastOffset+1, time.Now().Add(time.Minute)); err != nil {
			return err
		}
	}
	return nil
}

func setOf(t testing.TB, value string) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(value)}); err != nil {
		t.Fatal(err)
	}
	return b.Build()
}

// A callLeader fetches from another broker of the harness by calling it directly.
type callLeader struct {
	n  *harnessNode
	to int32
}

// reach returns the leader, or errUnreachable.
func (l *callLeader) reach() (*incarnation, error) {
	l.n.wire.Lock()
	defer l.n.wire.Unlock()
	l.n.wire.fetches++
	to := l.n.h.nodes[l.to].current()
	if l.n.wire.broken[l.to] || to == nil {
		return nil, errUnreachable
	}
	return to, nil
}

func (l *callLeader) lost() bool {
	l.n.wire.Lock()
	defer l.n.wire.Unlock()
	return l.n.wire.lose != nil && l.n.wire.lose()
}

func (l *callLeader) Fetch(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	l.n.wire.Lock()
	held := l.n.wire.held
	l.n.wire.Unlock()
	if held != nil {
		<-held
	}
	to, err := l.reach()
	if err != nil {
		return nil, err
	}
	if l.lost() { // the request is lost
		return nil, errUnreachable
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(to.ctx, cancel)()
	if q.Follower.ID < 0 || q.SessionEpoch == FinalEpoch {
		return to.consume(ctx, q)
	}
	s, incremental, err := openSession(to.sessions, q)
	if err != nil {
		return &LeaderResponse{Err: err}, nil
	}
	follower := q.Follower
	req := &FetchRequest{MaxWait: q.MaxWait, MinBytes: q.MinBytes, MaxBytes: q.MaxBytes, Isolation: commitlog.ReadLogEnd, Follower: &follower}
	refs, err := to.Manager.FetchSession(ctx, req, s, nil)
	if err != nil {
		return nil, err
	}
	a := &LeaderResponse{}
	for _, f := range refs {
		if !incremental || f.Changed() {
			a.Partitions = append(a.Partitions, responseOf(f))
			s.Sent(f)
		}
		f.Result.Read.Slice.Release()
	}
	id := s.ID
	if a.SessionID = to.sessions.Done(s); a.SessionID != 0 {
		a.SessionID = id
	}
	if to.ctx.Err() != nil || l.lost() { // the response is lost
		return nil, errUnreachable
	}
	return a, nil
}

// consume serves fetchOnce, which reads one partition without a session.
func (l *incarnation) consume(ctx context.Context, q *LeaderFetch) (*LeaderResponse, error) {
	p := q.Partitions[0]
	parts := []*FetchPartition{{TopicID: p.TopicID, Index: p.Index, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, LastFetchedEpoch: p.LastEpoch, MaxBytes: q.PartitionMax}}
	defer Release(parts)
	req := &FetchRequest{MaxBytes: q.MaxBytes, AnyReplica: true}
	if q.Follower.ID >= 0 {
		req = &FetchRequest{MaxBytes: q.MaxBytes, Isolation: commitlog.ReadLogEnd, Follower: &q.Follower}
	}
	if err := l.Manager.Fetch(ctx, req, parts); err != nil {
		return nil, err
	}
	return &LeaderResponse{Partitions: []ResponsePartition{responseOf(parts[0])}}, nil
}

func openSession(c *Sessions, q *LeaderFetch) (s *Session, incremental bool, err error) {
	var parts []FetchPartition
	for _, p := range q.Partitions {
		parts = append(parts, FetchPartition{TopicID: p.TopicID, Index: p.Index, Offset: p.Offset, LogStart: p.LogStart, LeaderEpoch: p.LeaderEpoch, LastFetchedEpoch: p.LastEpoch, MaxBytes: q.PartitionMax})
	}
	if q.SessionEpoch == InitialEpoch {
		c.Close(q.SessionID)
		return c.Open(parts, true, true), false, nil
	}
	if s, err = c.Acquire(q.SessionID, q.SessionEpoch, true); err != nil {
		return nil, true, err
	}
	for i := range parts {
		s.Update(&parts[i])
	}
	for _, f := range q.Forgotten {
		s.Forget(nil, f.TopicID, f.Index)
	}
	return s, true, nil
}

func responseOf(f *FetchPartition) ResponsePartition {
	r := &f.Result
	a := ResponsePartition{PartitionID: PartitionID{f.TopicID, f.Index}, Err: r.Err}
	if r.Err != nil {
		return a
	}
	if r.Diverging {
		a.Diverging = &EpochEnd{r.DivergingEpoch, r.DivergingEnd}
	}
	a.HighWatermark, a.LogStart = r.Read.Offsets.HighWatermark, r.Read.Offsets.LogStart
	a.Records = make([]byte, r.Read.Slice.Size())
	if len(a.Records) > 0 {
		if _, err := r.Read.Slice.ReadAt(a.Records, 0); err != nil {
			a.Err = err
		}
	}
	return a
}

func (l *callLeader) LogOffsets(_ context.Context, name string, index, epoch int32) (start, end int64, err error) {
	to, err := l.reach()
	if err != nil {
		return -1, -1, err
	}
	p, err := to.Partition(topic.Partition{Topic: name, Partition: index})
	if err != nil {
		return -1, -1, err
	}
	s, err := p.Lookup(Lookup{Timestamp: commitlog.Earliest, Isolation: commitlog.ReadLogEnd, LeaderEpoch: epoch})
	if err != nil {
		return -1, -1, err
	}
	e, err := p.Lookup(Lookup{Timestamp: commitlog.Latest, Isolation: commitlog.ReadLogEnd, LeaderEpoch: epoch})
	return s.Offset, e.Offset, err
}

func (l *callLeader) Close() {}

// withHarness runs f with a new replicaHarness in a bubble.
func withHarness(t *testing.T, n int, f func(t *testing.T, h *replicaHarness)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		h := newReplicaHarness(t, n, nil)
		f(t, h)
		for _, id := range h.ids() { // must happen before the bubble ends
			h.nodes[id].stop(t)
		}
	})
}

// wantEqual checks that all replicas of topic t are identical, in sync and fully committed.
func (h *replicaHarness) wantEqual(partitions int) {
	h.t.Helper()
	for i := range int32(partitions) {
		first := h.nodes[1].log(i)
		for _, id := range h.ids() {
			o := h.nodes[id].log(i).Offsets()
			if f := first.Offsets(); o.End != f.End || o.HighWatermark != o.End || o.LogStart != f.LogStart {
				h.t.Errorf("t-%d on %d: start %d, high watermark %d, end %d; on 1: start %d, end %d", i, id, o.LogStart, o.HighWatermark, o.End, f.LogStart, f.End)
			} else if string(logBytes(h.t, h.nodes[id].log(i), o.End)) != string(logBytes(h.t, first, o.End)) {
				h.t.Errorf("t-%d on %d differs from the log on 1", i, id)
			}
		}
		if isr := h.img.Topic("t").Partitions[i].ISR; len(isr) != len(h.nodes) {
			h.t.Errorf("t-%d: unexpected ISR %v", i, isr)
		}
	}
}

func (l *callLeader) partition(name string, index int32) (*Partition, error) {
	to, err := l.reach()
	if err != nil {
		return nil, err
	}
	return to.Partition(topic.Partition{Topic: name, Partition: index})
}

func (l *callLeader) Lookup(_ context.Context, name string, index, epoch int32, timestamp int64) (segment.TimestampOffset, error) {
	p, err := l.partition(name, index)
	if err != nil {
		return noOffset, err
	}
	return p.Lookup(Lookup{Timestamp: timestamp, Isolation: commitlog.ReadLogEnd, LeaderEpoch: epoch})
}

func (l *callLeader) EpochEnd(_ context.Context, name string, index, epoch, requested int32) (e EpochEnd, _ error) {
	p, err := l.partition(name, index)
	if err == nil {
		e.Epoch, e.End, err = p.EndOffset(epoch, requested)
	}
	return e, err
}
