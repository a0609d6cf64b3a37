package rpc

import (
	"encoding/binary"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The versions of Fetch that changed what gregor sends or reads.
const (
	FetchOldest       = 4 // record batches and transactions
	fetchLogStart     = 5
	fetchSessions     = 7
	fetchThrottles    = 8 // the client waits for the throttle time
	fetchEpochs       = 9
	fetchRacks        = 11
	fetchFlexible     = 12
	FetchByID         = 13 // topics have IDs instead of names
	fetchReplicaState = 15
	fetchNewest       = 18
)

// A FetchRequest is the Fetch request of a follower or a mirror. The request and its response are coded by hand, so that a
// fetch allocates nothing, records are not copied, and a malicious response cannot cause allocations out of proportion to
// its size.
type FetchRequest struct {
	Query   *replica.LeaderFetch
	Foreign Foreign // nil for a broker of this cluster, which must support FetchByID

	version  int16
	response FetchResponse // reused for each response
}

// A Foreign describes another cluster, from which a FetchRequest reads as a read_uncommitted consumer.
type Foreign interface {
	// TopicName returns the name of a topic in the request.
	TopicName(uuid.UUID) string
	// TopicID returns the ID for a name in the response. An unknown name gets the zero ID, which the session rejects.
	TopicID(name []byte) uuid.UUID
	// CurrentEpoch returns the leader epoch to send for that of the query.
	CurrentEpoch(int32) int32
	// ErrorFor translates an error code, as LeaderError does.
	ErrorFor(code int16) error
}

// Key implements kmsg.Request.
func (*FetchRequest) Key() int16 { return int16(kmsg.Fetch) }

// MaxVersion implements kmsg.Request.
func (*FetchRequest) MaxVersion() int16 { return fetchNewest }

// SetVersion implements kmsg.Request.
func (r *FetchRequest) SetVersion(version int16) { r.version = version }

// GetVersion implements kmsg.Request.
func (r *FetchRequest) GetVersion() int16 { return r.version }

// IsFlexible implements kmsg.Request.
func (r *FetchRequest) IsFlexible() bool { return r.version >= fetchFlexible }

// ReadFrom implements kmsg.Request. It always fails, because this type is only ever sent.
func (*FetchRequest) ReadFrom([]byte) error { return kerr.UnsupportedVersion }

// partitionsKeptMax is the longest list of partitions that is kept for the next response.
const partitionsKeptMax = 4096

// ResponseKind implements kmsg.Request. It invalidates the previous response.
func (r *FetchRequest) ResponseKind() kmsg.Response {
	list := r.response.Result.Partitions
	clear(list)
	if cap(list) > partitionsKeptMax {
		list = nil
	}
	r.response = FetchResponse{version: r.version, foreign: r.Foreign}
	r.response.Result.Partitions = list[:0]
	return &r.response
}

// replicaStateTag is the tagged field that holds the follower's ID and broker epoch.
const replicaStateTag = 1

// ConsumerID is the replica ID of a consumer.
const ConsumerID = -1

// AppendTo implements kmsg.Request.
func (r *FetchRequest) AppendTo(b []byte) []byte {
	q := r.Query
	if r.Foreign == nil && r.version < FetchByID {
		return b // the request fails; every broker that can join this cluster supports topic IDs
	}
	if r.version < fetchReplicaState {
		b = int32To(b, r.replicaID())
	}
	b = int32To(b, int32(min(q.MaxWait.Milliseconds(), math.MaxInt32)))
	b = int32To(b, int32(q.MinBytes))
	b = int32To(b, int32(q.MaxBytes))
	b = append(b, 0) // read_uncommitted
	if r.version >= fetchSessions {
		b = int32To(b, q.SessionID)
		b = int32To(b, q.SessionEpoch)
	}
	b = r.topicsTo(b, len(q.Partitions), func(i int) uuid.UUID { return q.Partitions[i].TopicID }, r.partitionTo)
	if r.version >= fetchSessions {
		b = r.topicsTo(b, len(q.Forgotten), func(i int) uuid.UUID { return q.Forgotten[i].TopicID }, r.forgottenTo)
	}
	if r.version >= fetchRacks {
		b = wire.AppendString(b, "", r.IsFlexible()) // without a rack, the leader does not redirect to a follower
	}
	switch {
	case !r.IsFlexible():
		return b
	case r.Foreign != nil:
		return emptyTagTo(b, extension.KeepsCopyTag)
	case q.ID < 0:
		return emptyTagTo(b, extension.BrokerReadTag)
	case r.version >= fetchReplicaState:
		b = append(b, 1, replicaStateTag, 4+8+1)
		b = int32To(b, q.ID)
		b = int64To(b, q.BrokerEpoch)
	}
	return append(b, 0)
}

func (r *FetchRequest) replicaID() int32 {
	if r.Foreign != nil {
		return ConsumerID
	}
	return r.Query.ID
}

func (r *FetchRequest) partitionTo(b []byte, i int) []byte {
	p := r.Query.Partitions[i]
	if r.Foreign != nil { // a consumer tells nothing about a log of its own
		p.LeaderEpoch = r.Foreign.CurrentEpoch(p.LeaderEpoch)
		p.LastEpoch = -1
		p.LogStart = -1
		p.DiskFull = false
	}
	b = int32To(b, p.Index)
	if r.version >= fetchEpochs {
		b = int32To(b, p.LeaderEpoch)
	}
	b = int64To(b, p.Offset)
	if r.version >= fetchFlexible {
		b = int32To(b, p.LastEpoch)
	}
	if r.version >= fetchLogStart {
		b = int64To(b, p.LogStart)
	}
	b = int32To(b, int32(r.Query.PartitionMax))
	if p.DiskFull {
		return emptyTagTo(b, extension.FollowerFullTag)
	}
	return r.noTagsTo(b)
}

func (r *FetchRequest) forgottenTo(b []byte, i int) []byte {
	return int32To(b, r.Query.Forgotten[i].Index)
}

// topicsTo appends n partitions. Consecutive partitions of the same topic share one entry.
func (r *FetchRequest) topicsTo(b []byte, n int, topicOf func(int) uuid.UUID, partitionTo func([]byte, int) []byte) []byte {
	topics := 0
	for i := range n {
		if i == 0 || topicOf(i) != topicOf(i-1) {
			topics++
		}
	}
	b = wire.AppendArrayLen(b, topics, r.IsFlexible())
	for i := 0; i < n; {
		id := topicOf(i)
		end := i + 1
		for end < n && topicOf(end) == id {
			end++
		}
		if r.version >= FetchByID {
			b = append(b, id[:]...)
		} else {
			b = wire.AppendString(b, r.Foreign.TopicName(id), r.IsFlexible())
		}
		b = wire.AppendArrayLen(b, end-i, r.IsFlexible())
		for ; i < end; i++ {
			b = partitionTo(b, i)
		}
		b = r.noTagsTo(b)
	}
	return b
}

func (r *FetchRequest) noTagsTo(b []byte) []byte {
	if r.IsFlexible() {
		return append(b, 0)
	}
	return b
}

// emptyTagTo appends a section of tagged fields that has one field without a value.
func emptyTagTo(b []byte, tag uint64) []byte {
	return append(binary.AppendUvarint(append(b, 1), tag), 0)
}

func int32To(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func int64To(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }
