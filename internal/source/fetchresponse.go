package source

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A fetchResponse is the response to a fetchRequest. Its records point into the receive buffer.
type fetchResponse struct {
	version        int16
	ids            map[string]uuid.UUID // a name that it lacks gets the zero ID, which the caller's session rejects
	throttleMillis int32
	result         replica.LeaderResponse
}

// Key implements kmsg.Response.
func (*fetchResponse) Key() int16 { return int16(kmsg.Fetch) }

// MaxVersion implements kmsg.Response.
func (*fetchResponse) MaxVersion() int16 { return fetchByID }

// SetVersion implements kmsg.Response.
func (r *fetchResponse) SetVersion(version int16) { r.version = version }

// GetVersion implements kmsg.Response.
func (r *fetchResponse) GetVersion() int16 { return r.version }

// IsFlexible implements kmsg.Response.
func (r *fetchResponse) IsFlexible() bool { return r.version >= fetchFlexible }

// RequestKind implements kmsg.Response.
func (r *fetchResponse) RequestKind() kmsg.Request { return &fetchRequest{version: r.version} }

// AppendTo implements kmsg.Response. It appends nothing, because this type is only ever received.
func (*fetchResponse) AppendTo(b []byte) []byte { return b }

// Throttle implements kmsg.ThrottleResponse.
func (r *fetchResponse) Throttle() (int32, bool) {
	return r.throttleMillis, r.version >= fetchThrottles
}

// The minimum encoded sizes of the array elements, in any version.
const (
	topicBytes     = 3
	partitionBytes = 4 + 2 + 2*8 + 4 + 4
	abortedBytes   = 8 + 8
)

// errCannotRead is shared by all partitions, so that a denial allocates nothing.
var errCannotRead = denied(readRight)

// ReadFrom implements kmsg.Response. The records keep pointing into body.
func (r *fetchResponse) ReadFrom(body []byte) error {
	if r.version < fetchOldest {
		return fmt.Errorf("%w: Fetch version %d or later", peer.ErrVersion, fetchOldest)
	}
	d, flexible := wire.NewDecoder(body), r.IsFlexible()
	r.throttleMillis = d.Int32()
	if r.version >= fetchSessions {
		r.result.Err = codeError(d.Int16(), readRight)
		r.result.SessionID = d.Int32()
	}
	for topics := d.ArrayLen(flexible, topicBytes); topics > 0 && !d.Bad(); topics-- {
		var id uuid.UUID
		if r.version >= fetchByID {
			copy(id[:], d.Take(len(id)))
		} else {
			id = r.ids[string(d.String(flexible))]
		}
		for n := d.ArrayLen(flexible, partitionBytes); n > 0 && !d.Bad(); n-- {
			r.result.Partitions = append(r.result.Partitions, r.readPartition(&d, id))
		}
		r.skipTags(&d)
	}
	r.skipTags(&d)
	if d.Bad() || d.Len() > 0 {
		return rpc.ErrMalformed
	}
	return nil
}

func (r *fetchResponse) readPartition(d *wire.Decoder, topic uuid.UUID) replica.ResponsePartition {
	p := replica.ResponsePartition{PartitionID: replica.PartitionID{TopicID: topic, Index: d.Int32()}, LogStart: -1}
	if code := d.Int16(); isDenial(code) {
		p.Err = errCannotRead
	} else {
		p.Err = rpc.LeaderError(code)
	}
	p.HighWatermark = d.Int64()
	d.Int64() // last stable offset
	if r.version >= fetchLogStart {
		p.LogStart = d.Int64()
	}
	for range d.ArrayLen(r.IsFlexible(), abortedBytes) {
		d.Take(abortedBytes)
		r.skipTags(d)
	}
	if r.version >= fetchRacks {
		d.Int32() // preferred replica
	}
	p.Records = d.Bytes(r.IsFlexible())
	r.skipTags(d)
	return p
}

func (r *fetchResponse) skipTags(d *wire.Decoder) {
	if r.IsFlexible() {
		d.SkipTags()
	}
}
