package api

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/errcode"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// The replica IDs that clients send. With debugReplica, any replica responds, and its whole log is visible.
const (
	consumerReplica = -1
	debugReplica    = -2
)

func (s *Server) listOffsets(ctx context.Context, r *Request, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	isolation, err := offsetsIsolation(req)
	if err != nil {
		return nil, err
	}
	if r.Version == 0 {
		s.countOldClient(r, 0)
	}
	var once merged[*kmsg.ListOffsetsRequestTopicPartition]
	for _, t := range req.Topics {
		for i := range t.Partitions {
			once.add(t.Topic, t.Partitions[i].Partition, &t.Partitions[i])
		}
	}
	resp := kmsg.NewPtrListOffsetsResponse()
	var remote []func(context.Context) // the lookups that may wait for tiered storage
	for _, t := range once.topics {
		result := kmsg.NewListOffsetsResponseTopic()
		result.Topic = t.name
		result.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(t.partitions))
		for i, q := range t.partitions {
			a := &result.Partitions[i]
			a.Default()
			a.Partition, a.Timestamp, a.Offset, a.LeaderEpoch = q.index, -1, -1, -1
			if q.count > 1 {
				a.ErrorCode = kerr.InvalidRequest.Code
			} else if rest := s.listOffset(ctx, r.Version, req.ReplicaID, topic.Partition{Topic: t.name, Partition: q.index}, q.value, isolation, a); rest != nil {
				remote = append(remote, rest)
			}
		}
		resp.Topics = append(resp.Topics, result)
	}
	if len(remote) > 0 {
		s.lookUpRemotely(ctx, r, req, remote)
	}
	s.addService(req, resp)
	return resp, nil
}

// remoteLookupsMax is how many partitions of one request are looked up in tiered storage at a time.
const remoteLookupsMax = 16

// lookUpRemotely runs lookups concurrently. They share the request's timeout, or else the broker's (KIP-1075).
func (s *Server) lookUpRemotely(ctx context.Context, r *Request, req *kmsg.ListOffsetsRequest, lookups []func(context.Context)) {
	timeout := s.Replicas.RemoteLookupTimeout()
	if r.Version >= 10 && req.TimeoutMillis > 0 {
		timeout = time.Duration(req.TimeoutMillis) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r.BeginWait()
	r.Account.Waiting(true)
	var workers sync.WaitGroup
	var next atomic.Int64
	for range min(len(lookups), remoteLookupsMax) {
		workers.Go(func() {
			for i := next.Add(1); i <= int64(len(lookups)); i = next.Add(1) {
				lookups[i-1](ctx)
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

// listOffset fills in a. If that may wait for tiered storage, it returns a function that does it instead.
func (s *Server) listOffset(ctx context.Context, version int16, replicaID int32, p topic.Partition, q *kmsg.ListOffsetsRequestTopicPartition,
	isolation commitlog.Isolation, a *kmsg.ListOffsetsResponseTopicPartition) func(context.Context) {
	if q.Timestamp < oldestSpecial(version) {
		a.ErrorCode = kerr.UnsupportedVersion.Code
		return nil
	}
	partition, err := s.Replicas.Partition(p)
	if err != nil {
		a.ErrorCode = errcode.Of(err)
		return nil
	}
	if replicaID == consumerReplica {
		partition.AwaitOffsets(ctx)
	}
	lookup := replica.Lookup{
		Timestamp: q.Timestamp, Isolation: isolation, LeaderEpoch: q.CurrentLeaderEpoch, AnyReplica: replicaID == debugReplica,
	}
	if version == 0 {
		a.OldStyleOffsets, err = partition.SegmentOffsets(lookup, int(q.MaxNumOffsets))
		a.ErrorCode = errcode.Of(err)
		return nil
	}
	if partition.LookupWaits(lookup) {
		return func(ctx context.Context) { lookUp(ctx, version, partition, lookup, a) }
	}
	lookUp(ctx, version, partition, lookup, a)
	return nil
}

func lookUp(ctx context.Context, version int16, p *replica.Partition, lookup replica.Lookup, a *kmsg.ListOffsetsResponseTopicPartition) {
	found, err := p.LookupContext(ctx, lookup)
	switch {
	case errors.Is(err, replica.ErrOffsetNotAvailable) && version < 5:
		a.ErrorCode = kerr.LeaderNotAvailable.Code
		return
	case err != nil:
		a.ErrorCode = errcode.Of(err)
		return
	}
	a.Timestamp, a.Offset, a.LeaderEpoch = found.Timestamp, found.Offset, found.LeaderEpoch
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
