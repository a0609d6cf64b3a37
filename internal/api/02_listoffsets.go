package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The replica IDs that clients send. With debugReplica, any replica responds, and its whole log is visible.
const (
	consumerReplica = -1
	debugReplica    = -2
)

// listOffsets looks up offsets by timestamp. Topics that the caller may not describe are listed last, as in Kafka.
func (s *Server) listOffsets(ctx context.Context, r *Request, w *wire.Response) error {
	req := new(kmsg.ListOffsetsRequest)
	if err := s.decodeInPlace(r, w, req); err != nil {
		return err
	}
	isolation, err := offsetsIsolation(req)
	if err != nil {
		return err
	}
	if r.Version == 0 {
		s.countOldClient(r, 0)
	}
	size := listedOffsetsSize(req)
	if err := s.reserveEncoded(r, w, size); err != nil {
		return err
	}
	l := &offsetLister{s: s, r: r, req: req, flexible: req.IsFlexible(), isolation: isolation, service: s.requestedService(req)}
	_, tagged := extension.Find(&req.UnknownTags, extension.KeepsCopyTag)
	l.copies = tagged || isMirror(r)
	denied := l.removeDenied()
	l.mergeRepeats()
	start := len(w.Buf)
	w.Buf = l.appendResponse(ctx, w.Buf, denied)
	if err := r.Reserve(int64(max(len(w.Buf)-start-size, 0))); err != nil { // tags, or the offsets of all segments in version 0
		return err
	}
	if len(l.remote) > 0 {
		l.lookUpRemotely(ctx, w.Buf)
	}
	if l.timedOut.Load() && errors.Is(ctx.Err(), context.Canceled) {
		return errInterrupted
	}
	throttleEncoded(r, w.Buf[start:], 2)
	return nil
}

// listedOffsetsSize returns an upper limit on the size of a response that has one offset for each partition and no tagged fields.
func listedOffsetsSize(req *kmsg.ListOffsetsRequest) int {
	const responseFields, topicFields, partitionFields = 10, 11, 27
	size := responseFields
	for _, t := range req.Topics {
		size += topicFields + len(t.Topic) + partitionFields*len(t.Partitions)
	}
	return size
}

// An offsetLister serves one ListOffsets request.
type offsetLister struct {
	s         *Server
	r         *Request
	req       *kmsg.ListOffsetsRequest
	flexible  bool
	isolation commitlog.Isolation
	service   Service
	copies    bool                     // see replica.Lookup.Copies
	repeated  map[topic.Partition]bool // the partitions that the request listed more than once
	remote    []remoteLookup
	timedOut  atomic.Bool // the response has REQUEST_TIMED_OUT
}

// A remoteLookup is a lookup that may wait for tiered storage.
type remoteLookup struct {
	partition *replica.Partition
	lookup    replica.Lookup
	position  int // of the space for its result in the response buffer
}

// removeDenied removes the topics that the caller may not look up from the request, and returns them. A replica with
// ClusterAction may fetch the records, so it needs no permission for their offsets.
func (l *offsetLister) removeDenied() (denied []kmsg.ListOffsetsRequestTopic) {
	if l.req.ReplicaID != consumerReplica && l.s.authorizeSilently(l.r, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		return nil
	}
	allowed := l.req.Topics[:0]
	for _, t := range l.req.Topics {
		if l.mayLookUp(&t) {
			allowed = append(allowed, t)
		} else {
			denied = append(denied, t)
		}
	}
	l.req.Topics = allowed
	return denied
}

// mayLookUp authorizes the lookups in one topic. Those of a replica also find uncommitted and hidden records, so they
// need ClusterAction. The log end offset does not, because OffsetForLeaderEpoch returns the leader's with Describe too,
// and the commands show the lag of followers with it.
func (l *offsetLister) mayLookUp(t *kmsg.ListOffsetsRequestTopic) bool {
	asReplica := l.req.ReplicaID != consumerReplica
	findsRecord := func(q kmsg.ListOffsetsRequestTopicPartition) bool { return q.Timestamp != commitlog.Latest }
	if asReplica && slices.ContainsFunc(t.Partitions, findsRecord) {
		return l.s.authorize(l.r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	return l.s.authorize(l.r, acl.Describe, acl.Topic, t.Topic)
}

// mergeRepeats leaves each topic and each partition in the request once, and removes topics without partitions.
func (l *offsetLister) mergeRepeats() {
	type (
		topicEntry     = kmsg.ListOffsetsRequestTopic
		partitionEntry = kmsg.ListOffsetsRequestTopicPartition
	)
	req := l.req
	req.Topics = slices.DeleteFunc(req.Topics, func(t topicEntry) bool { return len(t.Partitions) == 0 })
	number := func(p *partitionEntry) int32 { return p.Partition }
	if !mayRepeat(req.Topics, func(t *topicEntry) (string, uuid.UUID, []partitionEntry) { return t.Topic, uuid.Zero, t.Partitions }, number) {
		return
	}
	l.repeated = map[topic.Partition]bool{}
	req.Topics = mergeBy(req.Topics, func(t *topicEntry) string { return t.Topic }, func(first, again *topicEntry) {
		first.Partitions = append(first.Partitions, again.Partitions...)
	})
	for i, t := range req.Topics {
		req.Topics[i].Partitions = mergeBy(t.Partitions, number, func(p, _ *partitionEntry) {
			l.repeated[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = true
		})
	}
}

func (l *offsetLister) appendResponse(ctx context.Context, b []byte, denied []kmsg.ListOffsetsRequestTopic) []byte {
	if l.r.Version >= 2 {
		b = appendInt32(b, 0) // the throttle time
	}
	b = wire.AppendArrayLen(b, len(l.req.Topics)+len(denied), l.flexible)
	for _, t := range l.req.Topics {
		b = wire.AppendArrayLen(wire.AppendString(b, t.Topic, l.flexible), len(t.Partitions), l.flexible)
		b = endStruct(l.appendPartitions(ctx, b, &t), l.flexible)
	}
	for _, t := range denied {
		b = wire.AppendArrayLen(wire.AppendString(b, t.Topic, l.flexible), len(t.Partitions), l.flexible)
		for _, q := range t.Partitions {
			b = endStruct(l.appendFailure(appendInt32(b, q.Partition), kerr.TopicAuthorizationFailed.Code), l.flexible)
		}
		b = endStruct(b, l.flexible)
	}
	return endWithService(b, l.service.Doubt, l.flexible)
}

func (l *offsetLister) appendPartitions(ctx context.Context, b []byte, t *kmsg.ListOffsetsRequestTopic) []byte {
	hosted := l.s.Replicas.Topic([]byte(t.Topic))
	var partitions [64]*replica.Partition
	for chunk := range slices.Chunk(t.Partitions, len(partitions)) {
		if hosted != nil {
			for i := range chunk {
				partitions[i] = hosted.Partition(chunk[i].Partition)
			}
			replica.TouchForLookups(partitions[:len(chunk)])
		}
		for i := range chunk {
			b = l.appendPartition(ctx, b, t.Topic, partitions[i], &chunk[i])
		}
	}
	return b
}

// appendPartition appends the entry of one partition. p is nil if this broker had no replica of it.
func (l *offsetLister) appendPartition(ctx context.Context, b []byte, name string, p *replica.Partition, q *kmsg.ListOffsetsRequestTopicPartition) []byte {
	id := topic.Partition{Topic: name, Partition: q.Partition}
	var err error
	if p == nil {
		p, err = l.s.Replicas.Partition(id)
	}
	b = appendInt32(b, q.Partition)
	switch {
	case l.repeated != nil && l.repeated[id]:
		b = l.appendFailure(b, kerr.InvalidRequest.Code)
	case q.Timestamp < oldestSpecial(l.r.Version):
		b = l.appendFailure(b, kerr.UnsupportedVersion.Code)
	case err != nil:
		b = l.appendFailure(b, errcode.Of(err))
	default:
		b = l.appendHosted(ctx, b, p, q)
	}
	if l.service.Obstacle != nil && p != nil {
		return endWithService(b, l.service.Obstacle(p), l.flexible)
	}
	return endStruct(b, l.flexible)
}

// appendHosted appends the result for a partition of this broker, or space for it if the lookup may wait for tiered storage.
func (l *offsetLister) appendHosted(ctx context.Context, b []byte, p *replica.Partition, q *kmsg.ListOffsetsRequestTopicPartition) []byte {
	if l.req.ReplicaID == consumerReplica {
		p.AwaitOffsets(ctx)
	}
	lookup := replica.Lookup{
		Timestamp: q.Timestamp, Isolation: l.isolation, LeaderEpoch: q.CurrentLeaderEpoch, AnyReplica: l.req.ReplicaID == debugReplica,
		ForStatus: l.service.Obstacle != nil, Copies: l.copies, Mirror: isMirror(l.r),
	}
	switch {
	case l.r.Version == 0:
		offsets, err := p.SegmentOffsets(lookup, int(q.MaxNumOffsets))
		if err != nil {
			return l.appendFailure(b, errcode.Of(err))
		}
		b = wire.AppendArrayLen(appendInt16(b, 0), len(offsets), false)
		for _, offset := range offsets {
			b = appendInt64(b, offset)
		}
		return b
	case p.LookupWaits(lookup):
		l.remote = append(l.remote, remoteLookup{p, lookup, len(b)})
		return l.appendResult(b, 0, segment.TimestampOffset{})
	}
	return l.appendLookup(ctx, b, p, lookup)
}

func (l *offsetLister) appendLookup(ctx context.Context, b []byte, p *replica.Partition, lookup replica.Lookup) []byte {
	switch found, err := p.LookupContext(ctx, lookup); {
	case err == nil:
		return l.appendResult(b, 0, found)
	case errors.Is(err, replica.ErrOffsetNotAvailable) && l.r.Version < 5:
		return l.appendFailure(b, kerr.LeaderNotAvailable.Code)
	default:
		return l.appendFailure(b, errcode.Of(err))
	}
}

func (l *offsetLister) appendFailure(b []byte, code int16) []byte {
	l.s.apis[l.r.Key].stats.countError(code)
	if code == kerr.RequestTimedOut.Code {
		l.timedOut.Store(true)
	}
	if l.r.Version == 0 {
		return wire.AppendArrayLen(appendInt16(b, code), 0, false)
	}
	return l.appendResult(b, code, segment.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1})
}

// appendResult appends a result of version 1 or later. Its size depends only on the version.
func (l *offsetLister) appendResult(b []byte, code int16, found segment.TimestampOffset) []byte {
	b = appendInt64(appendInt64(appendInt16(b, code), found.Timestamp), found.Offset)
	if l.r.Version >= 4 {
		b = appendInt32(b, found.LeaderEpoch)
	}
	return b
}

// remoteLookupsMax is how many partitions of one request are looked up in tiered storage at a time.
const remoteLookupsMax = 16

// lookUpRemotely runs the remote lookups concurrently, and writes their results into the response b. They share the request's
// timeout, or else the broker's (KIP-1075).
func (l *offsetLister) lookUpRemotely(ctx context.Context, b []byte) {
	timeout := l.s.Replicas.RemoteLookupTimeout()
	if l.r.Version >= 10 && l.req.TimeoutMillis > 0 {
		timeout = time.Duration(l.req.TimeoutMillis) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	l.r.BeginWait()
	l.r.Account.Waiting(true)
	var workers sync.WaitGroup
	var next atomic.Int64
	for range min(len(l.remote), remoteLookupsMax) {
		workers.Go(func() {
			for i := next.Add(1); i <= int64(len(l.remote)); i = next.Add(1) {
				q := l.remote[i-1]
				l.appendLookup(ctx, b[:q.position], q.partition, q.lookup)
			}
		})
	}
	workers.Wait()
}

func offsetsIsolation(req *kmsg.ListOffsetsRequest) (commitlog.Isolation, error) {
	switch {
	case req.ReplicaID != consumerReplica:
		return commitlog.ReadLogEnd, nil
	case req.IsolationLevel == 0:
		return commitlog.ReadUncommitted, nil
	case req.IsolationLevel == 1:
		return commitlog.ReadCommitted, nil
	}
	return 0, errMalformed
}

// oldestSpecial returns the lowest of the special negative timestamps that a version of ListOffsets supports.
func oldestSpecial(version int16) int64 {
	switch {
	case version < 7:
		return commitlog.Earliest
	case version < 8:
		return commitlog.MaxTimestamp
	case version < 9:
		return commitlog.EarliestLocal
	case version < 11:
		return commitlog.LatestTiered
	}
	return commitlog.EarliestPendingUpload
}
