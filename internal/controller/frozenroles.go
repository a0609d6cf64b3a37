package controller

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// FrozenRoles are the roles of a broker that cannot apply metadata changes. The broker reports the partitions that it
// leads instead of the elections that it has missed, because it learns of no election if its metadata log has stalled.
type FrozenRoles struct {
	Led map[uuid.UUID][]int32 // partition numbers by topic ID
}

// Encode returns the value of extension.FrozenRolesTag.
func (r *FrozenRoles) Encode() (value []byte) {
	for id, partitions := range r.Led {
		value = binary.AppendUvarint(append(value, id[:]...), uint64(len(partitions)))
		for _, n := range partitions {
			value = binary.AppendUvarint(value, uint64(n))
		}
	}
	return value
}

// DecodeFrozenRoles reverses Encode. It returns nil for a malformed value, because a partial list would cause the
// replacement of leaders that serve.
func DecodeFrozenRoles(value []byte) *FrozenRoles {
	r := &FrozenRoles{Led: map[uuid.UUID][]int32{}}
	for len(value) > len(uuid.Zero) {
		id := uuid.UUID(value)
		count, size := binary.Uvarint(value[len(id):])
		if size <= 0 {
			return nil
		}
		value = value[len(id)+size:]
		for range count {
			n, size := binary.Uvarint(value)
			if size <= 0 || n > math.MaxInt32 {
				return nil
			}
			r.Led[id] = append(r.Led[id], int32(n))
			value = value[size:]
		}
	}
	if len(value) > 0 {
		return nil
	}
	return r
}

// missedElections returns the partitions that a broker leads according to img, but does not serve. r may be nil.
func (r *FrozenRoles) missedElections(img *metadata.Image, broker int32) map[*metadata.Partition]bool {
	if r == nil {
		return nil
	}
	missed := map[*metadata.Partition]bool{}
	for t, n := range img.PartitionsOf(broker) {
		if p := t.Partitions[n]; p.Leader == broker {
			missed[p] = true
		}
	}
	for id, numbers := range r.Led {
		t := img.TopicByID(id)
		for _, n := range numbers {
			// The broker's metadata is stale, so it may name a topic that was deleted.
			if t != nil && int(n) < len(t.Partitions) {
				delete(missed, t.Partitions[n])
			}
		}
	}
	return missed
}

// electEligible returns a change that elects an ELR member on a healthy broker, or nil if there is none. The ISR moves
// to the ELR, as if its members were fenced. The ELR has all committed records, but none that the leader has accepted
// with acks=1, so the leader must have missed its election.
func (w withdrawal) electEligible(t *metadata.Topic, p *metadata.Partition) *partitionChange {
	c := w.changes.of(t, p)
	i := slices.IndexFunc(p.ELR, func(id int32) bool {
		other := w.sessions.known[id]
		// A broker without a heartbeat in this epoch of the quorum may be impaired too.
		return other.heard && !other.impaired() && c.mayLead(id)
	})
	if i < 0 || !w.changes.elr {
		return nil
	}
	// The ELR has all committed records only while the ISR is too small to commit.
	if len(p.ISR) >= c.minISR() {
		return nil
	}
	c.isr = nil
	c.first = p.ELR[i]
	return c
}
