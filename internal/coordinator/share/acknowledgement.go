package share

import (
	"fmt"
	"time"
)

// The acknowledgement types of the protocol.
const (
	Gap     = iota // the offset holds no record
	Accept         // the record was processed
	Release        // the record should be delivered again
	Reject         // the record cannot be processed
	Renew          // the lock should restart (KIP-1222)
	numTypes
)

// An Ack acknowledges the offsets from First to Last. It has one type for all of them, or one for each.
type Ack struct {
	First, Last int64
	Types       []byte
}

// CheckAcks validates the acknowledgements of one partition in a request, without regard to any state. renew reports
// whether the request has IsRenewAck.
func CheckAcks(acks []Ack, renew bool) error {
	previous := int64(-1)
	for _, a := range acks {
		problem := ""
		switch {
		case a.First > a.Last:
			problem = "has its first offset after its last"
		case a.First < previous:
			problem = "is negative, out of order or overlaps the previous one"
		case len(a.Types) == 0:
			problem = "has no type"
		case len(a.Types) > 1 && a.Last-a.First != int64(len(a.Types)-1):
			problem = "has neither one type nor one for each offset"
		}
		for _, t := range a.Types {
			switch {
			case problem != "":
			case t > Renew:
				problem = "has an unknown type"
			case t == Renew && !renew:
				problem = "renews a lock in a request without IsRenewAck"
			}
		}
		if problem != "" {
			return fmt.Errorf("%w: the acknowledgement of offsets %d to %d %s", ErrInvalidRequest, a.First, a.Last, problem)
		}
		previous = a.Last
	}
	return nil
}

// An ackTally counts acknowledged records.
type ackTally struct {
	byType    [numTypes]int64
	exhausted int64 // released records that have reached the delivery count limit
}

// needsWrite reports whether the acknowledgements changed more than locks.
func (t *ackTally) needsWrite() bool {
	return t.byType[Gap]+t.byType[Accept]+t.byType[Release]+t.byType[Reject] > 0
}

// acknowledge applies all of a member's acknowledgements, which have passed CheckAcks, or none. Renewed locks last until
// expires. All other types take effect when the next write succeeds. Offsets before the start offset are ignored.
func (w *window) acknowledge(acks []Ack, member string, p policy, mayRenew bool, expires time.Duration) (t ackTally, _ error) {
	ranges, types := make([]Range, 0, 8), make([]byte, 0, 8)
	from := w.start
	for _, a := range acks {
		if a.Last < w.start {
			continue
		}
		first := max(a.First, w.start)
		if err := w.checkHeld(first, a.Last, member); err != nil {
			return t, err
		}
		if first < from {
			return t, fmt.Errorf("%w: offset %d is acknowledged twice", ErrInvalidRecordState, first)
		}
		for from = first; from <= a.Last; {
			kind, last := a.run(from)
			if kind == Renew && !mayRenew {
				return t, fmt.Errorf("%w: the group does not allow renewing locks (share.renew.acknowledge.enable)", ErrInvalidRecordState)
			}
			if n := len(ranges) - 1; n >= 0 && types[n] == kind && ranges[n].Last+1 == from {
				ranges[n].Last = last
			} else {
				ranges, types = append(ranges, Range{First: from, Last: last}), append(types, kind)
			}
			from = last + 1
		}
	}
	for i, r := range ranges {
		t.byType[types[i]] += r.len()
		if types[i] == Release {
			t.exhausted += w.countExhausted(r, p.limit)
		}
	}
	w.edit(ranges, func(i int, d delivery) delivery {
		switch types[i] {
		case Renew:
			d.expires = expires
			return d
		case Gap:
			d.target = archived
		case Accept:
			d.target = acknowledged
		case Release:
			d.target = p.released(d.count)
		case Reject:
			d.target, d.rejected = p.discarded(), true
		}
		d.changing, d.write = true, w.write
		return d
	})
	return t, nil
}

// run returns the type of offset, and the last of the consecutive offsets that have this type.
func (a *Ack) run(offset int64) (kind byte, last int64) {
	if len(a.Types) == 1 {
		return a.Types[0], a.Last
	}
	rest, n := a.Types[offset-a.First:], 1
	for n < len(rest) && rest[n] == rest[0] {
		n++
	}
	return rest[0], offset + int64(n) - 1
}

// checkHeld returns an error unless member holds the locks of all offsets from first to last.
func (w *window) checkHeld(first, last int64, member string) error {
	switch {
	case len(w.spans) == 0:
		return fmt.Errorf("%w: offset %d is not acquired, because no records are in flight", ErrInvalidRecordState, first)
	case last >= w.end:
		return fmt.Errorf("%w: offset %d is past the last acquired offset, %d", ErrInvalidRequest, last, w.end-1)
	}
	for i := w.find(first); i < len(w.spans) && w.spans[i].first <= last; i++ {
		switch s := &w.spans[i]; {
		case s.state != acquired:
			return fmt.Errorf("%w: offset %d is not acquired; its lock may have expired (share.record.lock.duration.ms)", ErrInvalidRecordState, max(first, s.first))
		case s.holder.ID != member:
			return fmt.Errorf("%w: offset %d is acquired by another member", ErrInvalidRecordState, max(first, s.first))
		case s.changing:
			return fmt.Errorf("%w: an earlier acknowledgement of offset %d is being stored", ErrInvalidRecordState, max(first, s.first))
		}
	}
	return nil
}

// countExhausted returns how many records of r have been delivered limit times.
func (w *window) countExhausted(r Range, limit int16) (n int64) {
	for i := w.find(r.First); i < len(w.spans) && w.spans[i].first <= r.Last; i++ {
		if s := &w.spans[i]; s.count >= limit {
			n += min(s.last, r.Last) - max(s.first, r.First) + 1
		}
	}
	return n
}
