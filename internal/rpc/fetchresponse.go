package rpc

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A FetchResponse is the response to a FetchRequest. Its records point into the receive buffer.
type FetchResponse struct {
	Result         replica.LeaderResponse
	ThrottleMillis int32

	version int16
	foreign Foreign
}

// Key implements kmsg.Response.
func (*FetchResponse) Key() int16 { return int16(kmsg.Fetch) }

// MaxVersion implements kmsg.Response.
func (*FetchResponse) MaxVersion() int16 { return fetchNewest }

// SetVersion implements kmsg.Response.
func (r *FetchResponse) SetVersion(version int16) { r.version = version }

// GetVersion implements kmsg.Response.
func (r *FetchResponse) GetVersion() int16 { return r.version }

// IsFlexible implements kmsg.Response.
func (r *FetchResponse) IsFlexible() bool { return r.version >= fetchFlexible }

// RequestKind implements kmsg.Response.
func (r *FetchResponse) RequestKind() kmsg.Request {
	return &FetchRequest{Foreign: r.foreign, version: r.version}
}

// AppendTo implements kmsg.Response. It appends nothing, because this type is only ever received.
func (*FetchResponse) AppendTo(b []byte) []byte { return b }

// Throttle implements kmsg.ThrottleResponse.
func (r *FetchResponse) Throttle() (int32, bool) {
	return r.ThrottleMillis, r.version >= fetchThrottles
}

// The minimum encoded sizes of the array elements, in any version.
const (
	topicBytes     = 3
	partitionBytes = 4 + 2 + 2*8 + 4 + 4
	abortedBytes   = 8 + 8
)

// ReadFrom implements kmsg.Response. The records keep pointing into body.
func (r *FetchResponse) ReadFrom(body []byte) error {
	oldest := int16(FetchByID)
	if r.foreign != nil {
		oldest = FetchOldest
	}
	if r.version < oldest {
		return fmt.Errorf("%w: Fetch version %d or later", peer.ErrVersion, oldest)
	}
	d := wire.NewDecoder(body)
	flexible := r.IsFlexible()
	r.ThrottleMillis = d.Int32()
	if r.version >= fetchSessions {
		r.Result.Err = r.errorFor(d.Int16())
		r.Result.SessionID = d.Int32()
	}
	for topics := d.ArrayLen(flexible, topicBytes); topics > 0 && !d.Bad(); topics-- {
		var id uuid.UUID
		if r.version >= FetchByID {
			copy(id[:], d.Take(len(id)))
		} else {
			id = r.foreign.TopicID(d.String(flexible))
		}
		for n := d.ArrayLen(flexible, partitionBytes); n > 0 && !d.Bad(); n-- {
			r.Result.Partitions = append(r.Result.Partitions, r.readPartition(&d, id))
		}
		r.skipTags(&d)
	}
	r.skipTags(&d)
	if d.Bad() || d.Len() > 0 {
		return fmt.Errorf("%w: Fetch version %d", ErrMalformed, r.version)
	}
	return nil
}

func (r *FetchResponse) readPartition(d *wire.Decoder, topic uuid.UUID) replica.ResponsePartition {
	p := replica.ResponsePartition{TopicID: topic, Index: d.Int32(), LogStart: -1}
	p.Err = r.errorFor(d.Int16())
	p.HighWatermark = d.Int64()
	d.Int64() // last stable offset; the follower computes its own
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
	if r.foreign != nil { // another cluster must not be able to make a replica truncate its log or skip offsets
		r.skipTags(d)
		return p
	}
	for n := d.Uvarint(); n > 0 && !d.Bad(); n-- {
		tag, value := d.Tag()
		switch {
		case tag == divergingEpochTag:
			p.Diverging = readDiverging(value)
		case tag == extension.CorruptEndTag && len(value) == 8:
			p.CorruptEnd = int64(binary.BigEndian.Uint64(value))
		}
	}
	return p
}

func (r *FetchResponse) errorFor(code int16) error {
	if r.foreign != nil {
		return r.foreign.ErrorFor(code)
	}
	return LeaderError(code)
}

func (r *FetchResponse) skipTags(d *wire.Decoder) {
	if r.IsFlexible() {
		d.SkipTags()
	}
}

// divergingEpochTag is the tagged field that tells a follower where its log diverges from the leader's.
const divergingEpochTag = 0

// readDiverging parses the diverging epoch. It returns nil if the field is malformed or has its default value.
func readDiverging(value []byte) *replica.EpochEnd {
	d := wire.NewDecoder(value)
	e := replica.EpochEnd{Epoch: d.Int32(), End: d.Int64()}
	if d.Bad() || e.Epoch < 0 && e.End < 0 {
		return nil
	}
	return &e
}
