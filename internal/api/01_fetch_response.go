package api

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// writeError writes a response with a top-level error and no partitions.
func (f *fetchWork) writeError(w *wire.Response, err error) {
	f.stats().countError(errcode.Of(err))
	f.writeHead(w, errcode.Of(err), 0)
	w.Buf = wire.AppendArrayLen(w.Buf, 0, f.flexible)
	if f.flexible {
		w.Buf = append(w.Buf, 0)
	}
}

func (f *fetchWork) stats() *requestStats { return f.s.apis[kmsg.Fetch].stats }

func (f *fetchWork) writeHead(w *wire.Response, code int16, sessionID int32) {
	if f.version >= 1 {
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(f.throttleMs))
	}
	if f.version >= 7 {
		w.Buf = binary.BigEndian.AppendUint16(w.Buf, uint16(code))
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(sessionID))
	}
}

// write writes the response. Consecutive partitions of the same topic share one topic entry.
func (f *fetchWork) write(w *wire.Response) {
	sessionID := int32(0)
	if f.session != nil && f.session.Len() > 0 {
		sessionID = f.session.ID
	}
	f.selectPartitions()
	f.writeHead(w, 0, sessionID)
	w.Buf = wire.AppendArrayLen(w.Buf, f.countTopics(), f.flexible)
	for list := f.returned; len(list) > 0; {
		n := 1
		for n < len(list) && sameTopic(list[0], list[n]) {
			n++
		}
		f.writeTopic(w, list[:n])
		list = list[n:]
	}
	if f.flexible {
		w.Buf = f.s.appendNodeEndpoints(w.Buf, f.leaders, nil, f.listener)
	}
}

// selectPartitions selects the partitions for the response. An incremental fetch omits those that have not changed.
func (f *fetchWork) selectPartitions() {
	listed := len(f.returned) > 0 // by continueConnection
	for _, p := range f.refs {
		if partition := p.Partition(); partition != nil {
			partition.Stats().Add(replica.FetchRequests, 1)
		}
		if f.incremental && !p.Changed() {
			p.Result.Read.Slice.Release()
		} else if !listed {
			f.returned = append(f.returned, p)
		}
	}
}

func (f *fetchWork) failPartition(r *replica.FetchResult, err error) {
	r.Read.Slice.Release()
	*r = replica.FetchResult{Err: err}
}

func sameTopic(a, b *replica.FetchPartition) bool {
	return a.TopicID == b.TopicID && string(a.Name) == string(b.Name)
}

func (f *fetchWork) countTopics() (n int) {
	for i, p := range f.returned {
		if i == 0 || !sameTopic(f.returned[i-1], p) {
			n++
		}
	}
	return n
}

func (f *fetchWork) writeTopic(w *wire.Response, list []*replica.FetchPartition) {
	if f.version >= 13 {
		w.Buf = append(w.Buf, list[0].TopicID[:]...)
	} else {
		w.Buf = wire.AppendString(w.Buf, list[0].Name, f.flexible)
	}
	w.Buf = wire.AppendArrayLen(w.Buf, len(list), f.flexible)
	for _, p := range list {
		if p.Idle() {
			f.writeIdle(w, p)
			continue
		}
		f.writePartition(w, p)
		if f.session != nil {
			f.session.Sent(p)
		}
	}
	if f.flexible {
		w.Buf = append(w.Buf, 0)
	}
}

// writeIdle writes a partition that was not read because it has not changed.
func (f *fetchWork) writeIdle(w *wire.Response, p *replica.FetchPartition) {
	f.writeFields(w, p, nil, -1, 0)
	if f.flexible {
		w.Buf = append(w.Buf, 0)
	}
}

// writePartition writes one partition. If its records cannot be read from disk, the partition gets a storage error.
func (f *fetchWork) writePartition(w *wire.Response, p *replica.FetchPartition) {
	if f.version < 4 {
		f.writeOldPartition(w, p)
		return
	}
	r := &p.Result
	mark := w.Mark()
	if r.Err == nil {
		size := r.Read.Slice.Size()
		f.writeFound(w, p, size)
		err := w.AppendSlice(r.Read.Slice)
		if err == nil {
			f.countBytesOut(p, size)
			f.writePartitionTags(w, p)
			return
		}
		f.s.Logger.Error("fetch failed: cannot read records from the log", "partition", p.Partition().ID(), "err", err)
		w.Rewind(mark)
		r.Err = commitlog.ErrStorage
	}
	f.writeFailed(w, p)
	f.writePartitionTags(w, p)
}

// writeOldPartition writes the next partition of a response before version 4.
func (f *fetchWork) writeOldPartition(w *wire.Response, p *replica.FetchPartition) {
	o := f.old[f.oldWritten]
	f.oldWritten++
	if p.Result.Err != nil {
		f.writeFailed(w, p)
		return
	}
	f.writeOldFound(w, p, o.size)
	if o.size > 0 {
		w.AppendBody(&o)
	}
}

func (f *fetchWork) writeOldFound(w *wire.Response, p *replica.FetchPartition, size int) {
	f.countBytesOut(p, size)
	f.writeFound(w, p, size)
}

// countBytesOut counts the records that a consumer gets. As in Kafka, replication is not part of BytesOut.
func (f *fetchWork) countBytesOut(p *replica.FetchPartition, size int) {
	if f.follower.ID < 0 {
		p.Partition().Stats().Add(replica.BytesOut, size)
		usageOf(f.output.r).Use(usage.Read, p.Partition().ID().Topic, size)
	}
}

// writeFound writes the fields of a partition that precede its records, which have size bytes.
func (f *fetchWork) writeFound(w *wire.Response, p *replica.FetchPartition, size int) {
	f.writeFields(w, p, p.Result.Read.Aborted, preferred(&p.Result), size)
}

func (f *fetchWork) writeFields(w *wire.Response, p *replica.FetchPartition, aborted []segment.AbortedTxn, preferred int32, size int) {
	o := p.Watermarks()
	b := append(binary.BigEndian.AppendUint32(w.Buf, uint32(p.Index)), 0, 0)
	b = binary.BigEndian.AppendUint64(b, uint64(o.HighWatermark))
	if f.version >= 4 {
		b = binary.BigEndian.AppendUint64(b, uint64(o.LastStable))
	}
	if f.version >= 5 {
		b = binary.BigEndian.AppendUint64(b, uint64(o.LogStart))
	}
	if f.version >= 4 {
		b = f.appendAborted(b, aborted)
	}
	if f.version >= 11 {
		b = binary.BigEndian.AppendUint32(b, uint32(preferred))
	}
	w.Buf = wire.AppendArrayLen(b, size, f.flexible)
}

// preferred returns the preferred read replica (KIP-392), or -1 if the client should keep reading from this broker.
func preferred(r *replica.FetchResult) int32 {
	if r.Redirected {
		return r.Preferred
	}
	return -1
}

func (f *fetchWork) appendAborted(b []byte, aborted []segment.AbortedTxn) []byte {
	if f.req.Isolation != commitlog.ReadCommitted {
		return wire.AppendNullArray(b, f.flexible)
	}
	b = wire.AppendArrayLen(b, len(aborted), f.flexible)
	for i := range aborted {
		b = binary.BigEndian.AppendUint64(b, uint64(aborted[i].ProducerID))
		b = binary.BigEndian.AppendUint64(b, uint64(aborted[i].FirstOffset))
		if f.flexible {
			b = append(b, 0)
		}
	}
	return b
}

// isRejectedBeforeRead reports whether Kafka returns an error code without asking its replica manager, and so with the
// protocol's default values.
func isRejectedBeforeRead(code int16) bool {
	return code == kerr.UnknownTopicOrPartition.Code || code == kerr.UnknownTopicID.Code || code == kerr.TopicAuthorizationFailed.Code
}

// writeFailed writes a partition with an error. All offsets are -1. The records are empty instead of null, because old
// clients cannot parse null.
func (f *fetchWork) writeFailed(w *wire.Response, p *replica.FetchPartition) {
	c := f.fetchCode(p.Result.Err)
	f.stats().countError(c)
	if partition := p.Partition(); partition != nil {
		partition.Stats().Add(replica.FailedFetchRequests, 1)
	}
	w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(p.Index))
	w.Buf = binary.BigEndian.AppendUint16(w.Buf, uint16(c))
	highWatermark, logStart := int64(-1), int64(-1)
	if o := p.Result.Read.Offsets; o != nil && p.Result.Err == commitlog.ErrOffsetRemote { // a Kafka follower needs them
		highWatermark, logStart = o.HighWatermark, o.LogStart
	}
	w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(highWatermark))
	if f.version >= 4 {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, 1<<64-1) // last stable offset
	}
	if f.version >= 5 {
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(logStart))
	}
	switch {
	case f.version < 4:
	case isRejectedBeforeRead(c):
		w.Buf = wire.AppendArrayLen(w.Buf, 0, f.flexible) // the aborted transactions
	default:
		w.Buf = wire.AppendNullArray(w.Buf, f.flexible)
	}
	if f.version >= 11 {
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, 1<<32-1) // no preferred replica
	}
	w.Buf = wire.AppendArrayLen(w.Buf, 0, f.flexible)
}

// Tagged fields of a partition.
const (
	divergingEpochTag = 0
	currentLeaderTag  = 1
)

func (f *fetchWork) writePartitionTags(w *wire.Response, p *replica.FetchPartition) {
	r := &p.Result
	switch {
	case !f.flexible:
	case r.Err == nil && r.Diverging:
		w.Buf = append(w.Buf, 1, divergingEpochTag, 13)
		w.Buf = binary.BigEndian.AppendUint32(w.Buf, uint32(r.DivergingEpoch))
		w.Buf = binary.BigEndian.AppendUint64(w.Buf, uint64(r.DivergingEnd))
		w.Buf = append(w.Buf, 0)
	case f.namesLeader(r.Err):
		f.writeLeader(w, p)
	case r.CorruptEnd() > 0:
		w.Buf = binary.AppendUvarint(append(w.Buf, 1), extension.CorruptEndTag)
		w.Buf = binary.BigEndian.AppendUint64(append(w.Buf, 8), uint64(r.CorruptEnd()))
	default:
		w.Buf = append(w.Buf, 0)
	}
}

func (f *fetchWork) writeLeader(w *wire.Response, p *replica.FetchPartition) {
	leader, epoch := f.s.leaderOf(p.Name, p.TopicID, p.Index)
	if leader < 0 {
		w.Buf = append(w.Buf, 0)
		return
	}
	if f.version >= 16 {
		f.leaders = append(f.leaders, leader)
	}
	w.Buf = appendLeaderTag(append(w.Buf, 1), currentLeaderTag, leader, epoch)
}
