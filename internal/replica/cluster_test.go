package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A cluster models a controller and any number of brokers that replicate one partition. Each replica is a
// PartitionState and a log that holds only leader epochs. The test triggers every step: metadata delivery, fetch
// responses and controller requests.
type cluster struct {
	nowMs   int64
	lagMs   int64
	minISR  int
	brokers map[int32]*metadata.Broker
	nodes   map[int32]*simNode
	meta    *metadata.Partition // the controller's
	serial  int                 // of the last record
}

// A simNode is a broker's replica.
type simNode struct {
	id    int32
	c     *cluster
	state *PartitionState
	log   simLog
}

// A simLog is a log whose records hold only a leader epoch and a serial number.
type simLog struct {
	records []simRecord // indexed by offset, including those below start
	epochs  []EpochEnd  // ascending; End holds the epoch's start offset
	start   int64
	hw      int64
}

type simRecord struct {
	epoch  int32
	serial int
}

func newCluster(n int) *cluster {
	c := &cluster{nowMs: 1_000_000, lagMs: 30_000, minISR: 1, brokers: map[int32]*metadata.Broker{}, nodes: map[int32]*simNode{}}
	for id := int32(1); id <= int32(n); id++ {
		c.brokers[id] = &metadata.Broker{ID: id, Epoch: 100 + int64(id)}
		c.nodes[id] = &simNode{id: id, c: c}
	}
	return c
}

func (c *cluster) Broker(id int32) *metadata.Broker { return c.brokers[id] }

// ids returns the brokers in order.
func (c *cluster) ids() []int32 { return slices.Sorted(maps.Keys(c.nodes)) }

func (n *simNode) view() *View {
	return &View{
		NowMs: n.c.nowMs, LagTimeMaxMs: n.c.lagMs, MinISR: n.c.minISR,
		LogStart: n.log.start, HW: n.log.hw, End: n.log.end(), Brokers: n.c,
	}
}

func (l *simLog) end() int64 { return int64(len(l.records)) }

// enter starts a leader epoch at the log end.
func (l *simLog) enter(epoch int32) {
	if n := len(l.epochs); n > 0 && l.epochs[n-1].Epoch >= epoch {
		return
	}
	for n := len(l.epochs); n > 0 && l.epochs[n-1].End >= l.end(); n-- {
		l.epochs = l.epochs[:n-1]
	}
	l.epochs = append(l.epochs, EpochEnd{epoch, l.end()})
}

func (l *simLog) add(r simRecord) {
	l.enter(r.epoch)
	l.records = append(l.records, r)
}

func (l *simLog) latestEpoch() int32 {
	if len(l.epochs) == 0 {
		return -1
	}
	return l.epochs[len(l.epochs)-1].Epoch
}

// epochEnd returns the result of OffsetForLeaderEpoch.
func (l *simLog) epochEnd(epoch int32) EpochEnd {
	switch {
	case epoch < 0 || len(l.epochs) == 0 || epoch > l.latestEpoch():
		return EpochEnd{-1, -1}
	case epoch == l.latestEpoch():
		return EpochEnd{epoch, l.end()}
	case epoch < l.epochs[0].Epoch:
		return EpochEnd{epoch, l.epochs[0].End}
	}
	i := slices.IndexFunc(l.epochs, func(e EpochEnd) bool { return e.Epoch > epoch })
	return EpochEnd{l.epochs[i-1].Epoch, l.epochs[i].End}
}

func (l *simLog) truncate(offset int64) {
	if offset < l.end() {
		l.records = l.records[:offset]
	}
	l.epochs = slices.DeleteFunc(l.epochs, func(e EpochEnd) bool { return e.End >= l.end() })
	l.hw = min(l.hw, l.end())
	l.start = min(l.start, l.end())
}

// truncateFully empties the log and restarts it at offset.
func (l *simLog) truncateFully(offset int64) {
	*l = simLog{records: make([]simRecord, offset), start: offset, hw: offset}
}

// learn gives a broker the controller's metadata.
func (n *simNode) learn() {
	n.apply(n.c.meta)
}

func (n *simNode) apply(p *metadata.Partition) {
	if !slices.Contains(p.Replicas, n.id) {
		n.state = nil
		return
	}
	n.state = n.state.Next(p, n.id, n.view())
	if n.state.Leading {
		n.log.enter(n.state.LeaderEpoch)
	}
	n.advance()
}

// advance moves a leader's high watermark.
func (n *simNode) advance() {
	if hw, moves := n.state.HighWatermark(n.view()); moves {
		n.log.hw = hw
	}
}

// change commits a partition change. It increments the partition epoch, and the leader epoch too if the leader changes.
func (c *cluster) change(f func(p *metadata.Partition)) {
	p := metadata.Partition{Leader: -1, PartitionEpoch: -1}
	if c.meta != nil {
		p = *c.meta
	}
	old := p
	f(&p)
	p.PartitionEpoch++
	if c.meta != nil && p.Leader != old.Leader && p.LeaderEpoch == old.LeaderEpoch {
		p.LeaderEpoch++
	}
	c.meta = &p
}

// appendTo appends records as the leader.
func (n *simNode) appendTo(count int, epoch int32, all bool) (last simRecord, err error) {
	if n.state == nil {
		return last, ErrUnknownTopicOrPartition
	}
	if err := n.state.CheckAppend(epoch, all, n.c.minISR); err != nil {
		return last, err
	}
	for range count {
		n.c.serial++
		last = simRecord{n.state.LeaderEpoch, n.c.serial}
		n.log.add(last)
	}
	n.advance()
	return last, nil
}

// A simResponse is a leader's response to a fetch.
type simResponse struct {
	err       error
	epoch     int32 // leader epoch of the request
	from      int64
	lastEpoch int32
	records   []simRecord
	diverging *EpochEnd
	start, hw int64
}

// A simFetch is a follower's fetch.
type simFetch struct {
	FollowerFetch
	epoch, lastEpoch int32
}

// nextRequest returns the follower's next fetch.
func (n *simNode) nextRequest() simFetch {
	v := n.view()
	f := simFetch{
		Follower: Follower{n.id, n.c.brokers[n.id].Epoch}, Offset: NextFetch(n.log.latestEpoch(), v), LogStart: n.log.start,
		epoch: n.state.LeaderEpoch, lastEpoch: n.log.latestEpoch(),
	}
	return f
}

// serve handles a follower's fetch as Partition does.
func (n *simNode) serve(f simFetch, max int) simResponse {
	a := simResponse{epoch: f.epoch, from: f.Offset, lastEpoch: f.lastEpoch}
	if n.state == nil {
		a.err = ErrUnknownTopicOrPartition
		return a
	}
	v := n.view()
	if a.err = n.state.CheckLeader(f.epoch); a.err != nil {
		return a
	}
	if a.err = n.state.CheckFollower(f.ID, f.epoch); a.err != nil {
		return a
	}
	if f.lastEpoch >= 0 {
		switch e := n.log.epochEnd(f.lastEpoch); {
		case e.Epoch < 0 || f.Offset < v.LogStart:
			a.err = errOutOfRange
			return a
		case e.Epoch < f.lastEpoch || e.End < f.Offset:
			a.diverging = &e
			return a
		}
	}
	if f.Offset < v.LogStart || f.Offset > v.End {
		a.err = errOutOfRange
		return a
	}
	a.records = slices.Clone(n.log.records[f.Offset:min(v.End, f.Offset+int64(max))])
	_, a.err = n.state.Fetched(f.FollowerFetch, v)
	if a.err != nil {
		a.records = nil
		return a
	}
	if next := n.state.ExpandISR(f.ID, n.view()); next != nil {
		n.state = next
	}
	n.advance()
	a.start, a.hw = v.LogStart, v.HW // as of the read, as in Kafka
	return a
}

var errOutOfRange = errors.New("offset out of range")

// take applies a response on the follower and describes what it did. A real fetcher has one request in flight, so its
// log always matches the request. Here fetches may overlap, so responses that no longer match the log are dropped.
func (n *simNode) take(a simResponse, leader *simNode) string {
	last := n.log.latestEpoch()
	if n.state == nil || n.state.Leading || a.epoch != n.state.LeaderEpoch || a.from != NextFetch(last, n.view()) || a.lastEpoch != last {
		return "stale response"
	}
	switch {
	case a.err == errOutOfRange:
		return n.restart(leader)
	case a.err != nil:
		return a.err.Error()
	case a.diverging != nil:
		t := TruncationFor(*a.diverging, n.log.epochEnd(a.diverging.Epoch), n.view())
		n.log.truncate(t.Offset)
		return fmt.Sprintf("diverging epoch=%d end=%d, truncated to %d, final=%t", a.diverging.Epoch, a.diverging.End, t.Offset, t.Final)
	}
	if n.log.latestEpoch() < 0 {
		n.log.truncate(a.from)
	}
	for _, r := range a.records {
		n.log.add(r)
	}
	n.log.hw = FollowerHighWatermark(a.hw, n.view())
	n.log.start = FollowerLogStart(a.start, n.view())
	return fmt.Sprintf("%d records", len(a.records))
}

func (n *simNode) restart(leader *simNode) string {
	r := RestartFor(leader.log.start, leader.log.end(), n.view())
	switch {
	case r.TruncateFully:
		n.log.truncateFully(r.Offset)
	case r.Truncate:
		n.log.truncate(r.Offset)
	}
	return fmt.Sprintf("out of range, resumes at %d truncate-fully=%t truncate=%t", r.Offset, r.TruncateFully, r.Truncate)
}

// decide applies an ISRChange as the controller does, and returns the response. (KIP-497; Kafka method
// ReplicationControlManager.alterPartition.)
func (c *cluster) decide(from int32, q *ISRChange) *ISRResponse {
	reject := func(err error) *ISRResponse { return &ISRResponse{Err: err} }
	p := c.meta
	switch {
	case q.LeaderEpoch > p.LeaderEpoch || q.PartitionEpoch > p.PartitionEpoch:
		return reject(errors.New("not the controller"))
	case q.LeaderEpoch < p.LeaderEpoch:
		return reject(ErrFencedLeaderEpoch)
	case p.Leader != from:
		return reject(ErrInvalidRequest)
	case q.PartitionEpoch < p.PartitionEpoch:
		return reject(ErrInvalidUpdateVersion)
	}
	for i, id := range q.ISR {
		b := c.brokers[id]
		if !slices.Contains(p.Replicas, id) {
			return reject(ErrInvalidRequest)
		}
		if !b.Active() || q.BrokerEpochs[i] != NoBrokerEpoch && q.BrokerEpochs[i] != b.Epoch {
			return reject(ErrIneligibleReplica)
		}
	}
	if !slices.Equal(q.ISR, p.ISR) {
		c.change(func(p *metadata.Partition) { p.ISR = q.ISR })
	}
	return &ISRResponse{ISR: c.meta.ISR, LeaderEpoch: c.meta.LeaderEpoch, PartitionEpoch: c.meta.PartitionEpoch}
}

// deliver passes the controller's response to the leader.
func (n *simNode) deliver(q *ISRChange, a *ISRResponse) (again bool) {
	if n.state == nil {
		return false
	}
	n.state, again = n.state.ApplyISRResponse(q, a)
	n.advance()
	return again
}

// String describes a replica.
func (n *simNode) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d: ", n.id)
	s := n.state
	switch {
	case s == nil:
		b.WriteString("no replica")
		return b.String()
	case s.Leading:
		fmt.Fprintf(&b, "leader epoch=%d.%d isr=%v", s.LeaderEpoch, s.PartitionEpoch, s.ISR)
		if s.Pending != nil {
			fmt.Fprintf(&b, " pending=%v maximal=%v", s.Pending.ISR, s.MaximalISR())
		}
	default:
		fmt.Fprintf(&b, "follower of %d epoch=%d.%d", s.Leader, s.LeaderEpoch, s.PartitionEpoch)
	}
	fmt.Fprintf(&b, " start=%d hw=%d end=%d", n.log.start, n.log.hw, n.log.end())
	return b.String()
}
