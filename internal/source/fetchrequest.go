package source

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The versions of Fetch that added what a mirror uses. Later ones add nothing for it.
const (
	fetchOldest    = 4 // record batches and transactions
	fetchLogStart  = 5
	fetchSessions  = 7
	fetchThrottles = 8 // the client waits for the throttle time
	fetchEpochs    = 9
	fetchRacks     = 11
	fetchFlexible  = 12
	fetchByID      = 13
)

// A fetchRequest is a consumer's Fetch request. Like the follower's in package rpc, it is coded by hand, so that a fetch
// allocates nothing and records are not copied.
type fetchRequest struct {
	q        *replica.LeaderFetch
	view     *view
	names    topicNames
	version  int16
	response fetchResponse // reused for each response
}

// Key implements kmsg.Request.
func (*fetchRequest) Key() int16 { return int16(kmsg.Fetch) }

// MaxVersion implements kmsg.Request.
func (*fetchRequest) MaxVersion() int16 { return fetchByID }

// SetVersion implements kmsg.Request.
func (r *fetchRequest) SetVersion(version int16) { r.version = version }

// GetVersion implements kmsg.Request.
func (r *fetchRequest) GetVersion() int16 { return r.version }

// IsFlexible implements kmsg.Request.
func (r *fetchRequest) IsFlexible() bool { return r.version >= fetchFlexible }

// ReadFrom implements kmsg.Request. It always fails, because this type is only ever sent.
func (*fetchRequest) ReadFrom([]byte) error { return kerr.UnsupportedVersion }

// partitionsKeptMax is the longest list of partitions that is kept for the next response.
const partitionsKeptMax = 4096

// ResponseKind implements kmsg.Request. It invalidates the previous response.
func (r *fetchRequest) ResponseKind() kmsg.Response {
	list := r.response.result.Partitions
	clear(list)
	if cap(list) > partitionsKeptMax {
		list = nil
	}
	r.response = fetchResponse{version: r.version, ids: r.names.ids, result: replica.LeaderResponse{Partitions: list[:0]}}
	return &r.response
}

// AppendTo implements kmsg.Request.
func (r *fetchRequest) AppendTo(b []byte) []byte {
	q := r.q
	b = int32To(b, consumerID)
	b = int32To(b, int32(min(q.MaxWait, fetchWaitMax).Milliseconds()))
	b = int32To(b, int32(q.MinBytes))
	b = int32To(b, int32(q.MaxBytes))
	b = append(b, 0) // read_uncommitted
	if r.version >= fetchSessions {
		b = int32To(int32To(b, q.SessionID), q.SessionEpoch)
	}
	b = r.topicsTo(b, len(q.Partitions), func(i int) uuid.UUID { return q.Partitions[i].TopicID }, r.partitionTo)
	if r.version >= fetchSessions {
		b = r.topicsTo(b, len(q.Forgotten), func(i int) uuid.UUID { return q.Forgotten[i].TopicID },
			func(b []byte, i int) []byte { return int32To(b, q.Forgotten[i].Index) })
	}
	if r.version >= fetchRacks {
		b = wire.AppendString(b, "", r.IsFlexible()) // without a rack, the leader does not redirect to a follower
	}
	if r.IsFlexible() {
		b = append(binary.AppendUvarint(append(b, 1), extension.KeepsCopyTag), 0)
	}
	return b
}

func (r *fetchRequest) partitionTo(b []byte, i int) []byte {
	p := &r.q.Partitions[i]
	b = int32To(b, p.Index)
	if r.version >= fetchEpochs {
		b = int32To(b, r.view.currentEpoch(p.LeaderEpoch))
	}
	b = int64To(b, p.Offset)
	if r.version >= fetchFlexible {
		b = int32To(b, -1) // last fetched epoch
	}
	if r.version >= fetchLogStart {
		b = int64To(b, -1)
	}
	return r.noTagsTo(int32To(b, int32(r.q.PartitionMax)))
}

// topicsTo appends n partitions. Consecutive partitions of the same topic share one entry.
func (r *fetchRequest) topicsTo(b []byte, n int, topicOf func(int) uuid.UUID, partitionTo func([]byte, int) []byte) []byte {
	topics := 0
	for i := range n {
		if i == 0 || topicOf(i) != topicOf(i-1) {
			topics++
		}
	}
	b = wire.AppendArrayLen(b, topics, r.IsFlexible())
	for i := 0; i < n; {
		id, end := topicOf(i), i+1
		for end < n && topicOf(end) == id {
			end++
		}
		if r.version >= fetchByID {
			b = append(b, id[:]...)
		} else {
			b = wire.AppendString(b, r.names.names[id], r.IsFlexible())
		}
		for b = wire.AppendArrayLen(b, end-i, r.IsFlexible()); i < end; i++ {
			b = partitionTo(b, i)
		}
		b = r.noTagsTo(b)
	}
	return b
}

func (r *fetchRequest) noTagsTo(b []byte) []byte {
	if r.IsFlexible() {
		return append(b, 0)
	}
	return b
}

func int32To(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func int64To(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }
