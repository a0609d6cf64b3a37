package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// A FetchRequest holds the parameters of a fetch that apply to all its partitions.
type FetchRequest struct {
	MaxWait   time.Duration
	MinBytes  int
	MaxBytes  int
	Isolation commitlog.Isolation

	// Follower is the broker that fetches, or nil for a consumer.
	Follower *Follower
	// AnyReplica lets a consumer read from a follower, up to the follower's high watermark (KIP-392).
	AnyReplica bool
	// Copies marks a client without Follower that keeps a copy of the log. Like a follower, it gets the log's own start
	// offset, and missing oldest segments count as corrupt. It would otherwise take them for deleted, and delete its
	// copy of them. It also gets placeholders, and does not wait for repairs.
	Copies bool
	// Backup marks a client with Copies for which hidden records count as deleted.
	Backup bool
	// Rack is the rack of a consumer that may read from a follower, or empty. It points into the request's bytes.
	Rack []byte
	// StaysWithLeader keeps the leader from redirecting the consumer to a follower in that rack.
	StaysWithLeader bool
	// Output, if not nil, is flushed once before the fetch waits. An error ends the fetch.
	Output interface{ Flush() error }

	// Interrupt, if not nil, ends the wait once it is due. WakeFetches makes waiting fetches check it.
	Interrupt interface{ Due() bool }

	// Gate, if not nil, can reject a partition with an error, whether or not the partition is hosted here.
	Gate interface{ Admit(*FetchPartition) error }
	// Access is what the decisions of Gate depend on. A session does not ask Gate about its idle partitions while it is
	// unchanged.
	Access acl.Basis

	session *Session // nil for a fetch without one
	last    *Topic   // the topic found last, which the next partition or fetch probably needs too

	awaitsRemote bool // in the last read, a partition had to wait for tiered storage
	awaitsScan   bool // in the last read, a partition had to wait for a scan

	prefetches prefetchPlan
}

// Reset clears the request for reuse, but keeps its cached topic.
func (r *FetchRequest) Reset() { *r = FetchRequest{last: r.last} }

func (r *FetchRequest) isInterrupted() bool { return r.Interrupt != nil && r.Interrupt.Due() }

// A Follower is a broker that fetches.
type Follower struct {
	ID          int32
	BrokerEpoch int64 // NoBrokerEpoch if the request has none
}

// A FetchPartition is the request for one partition of a fetch, and its result.
type FetchPartition struct {
	Name    []byte    // topic name; nil if TopicID is set
	TopicID uuid.UUID // zero if Name is set
	Index   int32

	DiskFull         bool // see FollowerFetch.DiskFull
	Offset           int64
	LogStart         int64 // of a follower
	LeaderEpoch      int32 // the client's current leader epoch, or NoEpoch
	LastFetchedEpoch int32 // of the record before Offset, or -1
	MaxBytes         int

	session sessionEntry

	Result FetchResult

	partition  *Partition // if nil, unresolved is the error
	unresolved error
	watch      purgatory.Watch
}

// Partition returns the partition that was read, or nil if it was not found.
func (f *FetchPartition) Partition() *Partition { return f.partition }

// A FetchResult is the response for one partition. The caller of Fetch owns the slice in Read.
type FetchResult struct {
	Err  error // if set, the other fields are meaningless
	Read commitlog.ReadResult

	// Diverging means that the client's log has records that this log does not have. DivergingEpoch is this log's
	// largest epoch up to LastFetchedEpoch, and it ends at DivergingEnd.
	Diverging      bool
	DivergingEpoch int32
	DivergingEnd   int64

	// Redirected means that no records are returned, because the consumer should read from the replica Preferred.
	Preferred  int32
	Redirected bool

	tooLarge   bool  // no records are returned, because the first batch exceeds the byte limit
	awaitsScan bool  // no records are returned, because a scan has not ended
	skippedTo  int64 // the end of the lost ranges that a follower's read has skipped, or 0
}

// CorruptEnd returns the end of the corrupt or lost offsets that start at the fetch offset, or 0 if there are none.
// Either the fetch has failed for that reason, or it is a follower's and continues after them.
func (r *FetchResult) CorruptEnd() int64 {
	if r.Err == nil {
		return r.skippedTo
	}
	corrupt, ok := errors.AsType[*segment.CorruptError](r.Err)
	if !ok {
		return 0
	}
	return corrupt.End
}

// resolve looks up f's partition, unless it is already resolved and still hosted.
func (m *Manager) resolve(req *FetchRequest, f *FetchPartition) {
	if f.partition != nil && !f.partition.State().Removed {
		return
	}
	t := req.last
	// A reused request keeps its last topic. That may belong to another Manager, or have been deleted since. A deleted
	// topic has no partitions, and its name may now stand for a new topic.
	sameTopic := t != nil && t.manager == m && f.isOf(t)
	if !sameTopic || t.Partition(f.Index) == nil {
		t = m.find(f)
		req.last = t
	}
	f.partition = nil
	f.unresolved = nil
	if t != nil {
		f.session.resolvedAs(t)
		f.partition = t.Partition(f.Index)
	}
	if f.partition == nil {
		f.unresolved = m.unresolved(f)
	}
}

func (m *Manager) find(f *FetchPartition) *Topic {
	if f.TopicID.IsZero() {
		return m.topics.find(f.Name)
	}
	return m.topics.findID(f.TopicID)
}

// isOf reports whether f refers to topic t.
func (f *FetchPartition) isOf(t *Topic) bool {
	if f.TopicID.IsZero() {
		return string(f.Name) == t.Name
	}
	return f.TopicID == t.ID
}

func (m *Manager) unresolved(f *FetchPartition) error {
	if f.Name != nil {
		return m.Missing(f.Name, f.Index)
	}
	err := m.MissingID(f.TopicID, f.Index)
	known := f.session.knownName()
	if err != ErrUnknownTopicID || known == "" {
		return err
	}
	// The session saw the topic, so it was deleted.
	if m.Image().Topic(known) != nil {
		return ErrInconsistentTopicID // and created again with the same name
	}
	return ErrUnknownTopicOrPartition
}

// Release releases the slices of results that will not be sent.
func Release(parts []*FetchPartition) {
	for _, p := range parts {
		p.Result.Read.Slice.Release()
		p.Result = FetchResult{}
	}
}

// misfitsMax is the number of batches that may be too large for the rest of a response before it counts as full. A few
// spare bytes would otherwise cost a lookup in every remaining partition.
const misfitsMax = 4

// read reads the partitions once. respond reports that the client needs a response regardless of the number of bytes.
// The first read of a follower's fetch also records the follower's position.
func read(req *FetchRequest, parts []*FetchPartition, first bool) (bytes int, respond bool) {
	left := req.MaxBytes
	misfits := 0
	req.awaitsRemote = false
	req.awaitsScan = false
	req.prefetches = prefetchPlan{enabled: req.prefetches.enabled}
	for _, p := range parts {
		p.Result = FetchResult{}
		if p.partition == nil {
			p.Result.Err = p.unresolved
		} else {
			// The first batch of a response may exceed the limits, or the client could never pass it (KIP-74).
			p.partition.fetch(p, req, min(max(p.MaxBytes, 0), max(left, 0)), segment.FirstBatch(bytes == 0))
			// A later read may belong to a request that the follower has abandoned. It would overwrite the position
			// from a newer request.
			if first && req.Follower != nil {
				p.recordPosition(*req.Follower)
			}
		}
		r := &p.Result
		respond = respond || p.needsResponseNow(req)
		n := r.Read.Slice.Size()
		bytes += n
		left -= n
		if r.tooLarge && left < p.MaxBytes { // the limit of the response was too low, not that of the partition
			misfits++
		}
		// Below MinBytes, the fetch would wait although other partitions may have batches that fit.
		if misfits >= misfitsMax && bytes >= req.MinBytes {
			left = 0
		}
	}
	if left > 0 {
		req.prefetches.start(req)
	}
	return bytes, respond
}

// needsResponseNow reports whether the result ends the wait of a fetch, however few bytes that has.
func (f *FetchPartition) needsResponseNow(req *FetchRequest) bool {
	r := &f.Result
	switch {
	case r.Err != nil || r.Diverging || r.Redirected:
		return true // the client has to act before it can get records
	case req.Follower != nil && req.session != nil && f.startMoved():
		return true // DeleteRecords waits until the followers have learned the log start offset
	}
	return cannotGrow(&r.Read)
}

// cannotGrow reports whether a read has records, and waiting would add none. The client can get the next ones only with
// another fetch, so fetch.min.bytes must not delay it.
func cannotGrow(r *commitlog.ReadResult) bool {
	return r.Slice.Size() > 0 && r.Full || segment.SliceInMemory(r.Slice)
}

// recordPosition records the follower's position with the partition, unless the read failed or found a divergence.
func (f *FetchPartition) recordPosition(from Follower) {
	r := &f.Result
	var end int64
	switch {
	case r.Err == nil && !r.Diverging:
		end = r.Read.Offsets.End
	case errors.Is(r.Err, segment.ErrCorrupt): // the leader's log is corrupt, but the follower's position is valid
		end = f.partition.log.Load().Offsets().End
	default:
		// The follower may have other records below its offset. Counting them could commit records that it lacks.
		return
	}
	fetch := FollowerFetch{
		Follower: from,
		Offset:   f.Offset,
		LogStart: f.LogStart,
		DiskFull: f.DiskFull,
		idle:     f.session.follower,
	}
	if err := f.partition.onFollowerFetch(fetch, f.LeaderEpoch, end); err != nil {
		r.Read.Slice.Release()
		*r = FetchResult{Err: err}
	}
}

// checkFetch returns an error if this broker may not serve the fetch.
func (p *Partition) checkFetch(log *commitlog.Log, s *PartitionState, req *FetchRequest, epoch int32) error {
	err := s.CheckLeader(epoch)
	switch {
	case err == nil && req.Follower != nil:
		if err = s.CheckFollower(req.Follower.ID, epoch); err == nil && hasHole(log) {
			return ErrNotLeaderOrFollower // the follower must not pass offsets that this replica will fetch again
		}
	case err == ErrNotLeaderOrFollower && req.AnyReplica && p.mayStandInForLeader(log, s, req):
		return nil
	}
	return err
}

// mayStandInForLeader reports whether a follower may serve a client. If not, the client returns to the leader.
//
// Outside the ISR, a replica may have stopped fetching, and a consumer would take its old high watermark for the end of
// the partition. A broker that compares or repairs its log asks for this very replica.
func (p *Partition) mayStandInForLeader(log *commitlog.Log, s *PartitionState, req *FetchRequest) bool {
	inSync := slices.Contains(s.ISR, p.topic.manager.o.NodeID)
	// A client that reads past a hole would skip committed records.
	return (inSync || req.Copies) && !hasHole(log)
}

// redirectsToLeader reports whether a follower that may not serve a consumer names the leader as the preferred replica,
// instead of returning an error. After an error, franz-go, KafkaJS and kafka-python stay with a preferred replica for
// minutes.
func (p *Partition) redirectsToLeader(s *PartitionState, req *FetchRequest) bool {
	choseFollower := req.AnyReplica && len(req.Rack) > 0 && req.isConsumer()
	return choseFollower && s.hasLeaderToFollow() && p.topic.manager.Image().Broker(s.Leader).Active()
}

// isConsumer reports whether the client reads the records for an application, and keeps no copy of the log.
func (r *FetchRequest) isConsumer() bool { return r.Follower == nil && !r.Copies }

// fetchFromTiers reads the partition into f.Result from whichever tier has the offset. A consumer's read passes over
// placeholders.
func (p *Partition) fetchFromTiers(log *commitlog.Log, f *FetchPartition, req *FetchRequest, q reader.Query) {
	for r := &f.Result; ; {
		p.fetchLocal(log, f, req, q)
		// A follower gets the error instead, and then continues after the remote records.
		if r.Err == commitlog.ErrOffsetRemote && req.Follower == nil {
			p.fetchRemote(log, f, req, q)
		}
		if r.Err != nil || !req.isConsumer() {
			return
		}
		next, found := log.LeadingPlaceholder(r.Read.Slice)
		if !found || next <= q.Offset { // without progress, the loop would not end
			return
		}
		r.Read.Slice.Release()
		q.Offset = next
	}
}

// fetch reads one partition into f.Result.
func (p *Partition) fetch(f *FetchPartition, req *FetchRequest, maxBytes int, first segment.FirstBatch) {
	r := &f.Result
	log, s, err := p.hosted()
	if err == nil {
		err = p.checkFetch(log, s, req, f.LeaderEpoch)
		if err == ErrNotLeaderOrFollower && p.redirectsToLeader(s, req) {
			r.Redirected = true
			r.Preferred = s.Leader
			r.Read.Offsets = log.Offsets()
			return
		}
	}
	if err == nil && f.LastFetchedEpoch >= 0 {
		err = p.checkDivergence(log, f)
	}
	if err == nil && len(req.Rack) > 0 && s.leadership != nil {
		p.selectReplica(log, f, req)
	}
	if err != nil || r.Diverging || r.Redirected {
		r.Err = err
		return
	}
	if req.Follower != nil && p.withholdsFrom(req.Follower.ID, log) {
		// The follower gets the watermarks but no records, not even the first batch that may exceed the limit.
		maxBytes = 0
		first = segment.CutFirst
	}
	if req.prefetches.enabled && p.awaitsPrefetch(log, f, req, maxBytes) {
		r.Read.Offsets = log.Offsets()
		return
	}
	p.fetchFromTiers(log, f, req, reader.Query{
		Offset:    f.Offset,
		MaxBytes:  maxBytes,
		Isolation: req.Isolation,
		First:     first,
	})
	if req.Backup {
		r.Read.Offsets = startingAt(r.Read.Offsets, p.HiddenBelow()) // but not after missing oldest segments
	}
	if r.Err != nil && req.Follower != nil {
		// A follower skips the offsets that no replica has. Otherwise it could never rejoin the ISR.
		for at := f.Offset; ; { // corrupt ranges can be adjacent
			end, lost := p.lostEverywhere(log, r.Err)
			if !lost || end <= at {
				break
			}
			at = end
			r.Err = p.maybeAppendAfterGap(log, end, s.LeaderEpoch)
			if r.Err == nil {
				r.Read, r.Err = log.Read(at, maxBytes, req.Isolation, first)
				r.skippedTo = at
			}
		}
	}
	if req.Follower != nil && r.Read.Slice.Size() == maxBytes {
		// The limit has probably ended the slice inside a batch, which the follower would discard.
		r.Read.Slice = withoutPartialBatch(r.Read.Slice, req.MinBytes)
	}
	if r.Read.Slice.FirstBatchIncomplete() {
		// The client cannot use a partial batch. It gets the whole batch in its next fetch.
		r.Read.Slice.Release()
		r.Read.Slice = segment.Slice{}
		r.tooLarge = true
	}
}

// selectReplica redirects a consumer to a replica in its own rack, if there is a suitable one.
func (p *Partition) selectReplica(log *commitlog.Log, f *FetchPartition, req *FetchRequest) {
	if !p.topic.manager.o.RackAware || !req.AnyReplica || req.StaysWithLeader {
		return
	}
	if f.Offset < p.skipsBelow.Load() {
		return // a follower would send the consumer back
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	s := p.state.Load()
	o := log.Offsets()
	v := p.fullView(log, o)
	if id := s.PreferredReplica(req.Rack, f.Offset, &v); s.Leading && id != s.Leader {
		f.Result.Redirected = true
		f.Result.Preferred = id
		f.Result.Read.Offsets = o
	}
}

// checkDivergence compares the client's last fetched epoch and offset with the log.
func (p *Partition) checkDivergence(log *commitlog.Log, f *FetchPartition) error {
	r := &f.Result
	o := log.Offsets()
	epoch, end := log.EpochEndOffset(f.LastFetchedEpoch)
	if epoch < 0 || f.Offset < o.LogStart {
		// This log has no epoch or no record with which to compare the client's position.
		return commitlog.ErrOffsetOutOfRange
	}
	lacksEpoch := epoch < f.LastFetchedEpoch
	epochEndsEarlier := end < f.Offset
	if lacksEpoch || epochEndsEarlier {
		r.Diverging = true
		r.DivergingEpoch = epoch
		r.DivergingEnd = end
		r.Read.Offsets = o
	}
	return nil
}

// EndOffset serves OffsetForLeaderEpoch. It returns the largest leader epoch up to the requested one and its end
// offset, or -1, -1 if the log has no such epoch.
func (p *Partition) EndOffset(clientEpoch, epoch int32) (int32, int64, error) {
	log, _, err := p.leading(clientEpoch)
	if err != nil {
		return -1, -1, err
	}
	e, end := log.EpochEndOffset(epoch)
	return e, end, nil
}
