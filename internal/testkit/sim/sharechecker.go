package sim

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A position identifies a record of txnTopic.
type position struct {
	partition int32
	offset    int64
}

func (p position) String() string {
	return fmt.Sprintf("offset %d of share partition %d", p.offset, p.partition)
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.partition, other.partition), cmp.Compare(p.offset, other.offset))
}

type acknowledgement struct {
	position
	kind int8
}

// An epochRange has the lowest and the highest leader epoch in which a request may have been served.
type epochRange struct{ low, high int32 }

// same reports whether both requests were certainly served in one and the same leader epoch.
func (r epochRange) same(other epochRange) bool { return r.low == r.high && r == other }

// A shareSession is a share session as its consumer knows it. The fields other than member are guarded by
// shareChecker.mu.
type shareSession struct {
	member string
	closed bool // the consumer has given up its records

	// A broker releases a session's records when the connection breaks, which the consumer learns only later. So a second
	// holder of one of its records is a violation only if the session serves another request after that.
	conflict   string
	conflictAt time.Time
}

// A shareExchange is a request of a share session, and its response.
type shareExchange struct {
	session *shareSession
	acks    []acknowledgement
	sent    time.Time
	epochs  [transactors]epochRange
}

// A hold is a lock that a session has acquired. The lock began no earlier than the request that acquired or renewed it, so
// it cannot expire before until.
type hold struct {
	epochs epochRange
	until  time.Time
	ended  bool // an acknowledgement other than a renewal has been sent
}

// A recordHistory is what the consumers know about one record.
type recordHistory struct {
	value       string // empty for a gap
	holds       map[*shareSession]hold
	newestEpoch int32 // a lower limit of the highest leader epoch in which it was delivered

	maybeAccepted int  // acceptances that were sent, except those that the leader has rejected
	accepted      bool // an acceptance was confirmed while the lock was live

	// The first confirmation of an acceptance or a rejection, and an upper limit of its leader epoch.
	finishedAt    time.Time
	finishedEpoch int32
}

// A shareChecker checks the invariants of the share group. It is safe for concurrent use.
//
// Locks exist only in the leader's memory. So they do not survive a change of the leader epoch, and a deposed leader that
// still serves clients may deliver records that its successor has locked or finished. Nothing else is excused.
type shareChecker struct {
	violate func(format string, args ...any)
	history *slog.Logger

	mu        sync.Mutex
	records   map[position]*recordHistory
	confirmed int       // acceptances and rejections
	served    time.Time // when the last of them was sent

	// For each partition, the deliveries that raised the highest leader epoch in which it has certainly delivered.
	takeovers [transactors][]takeover
}

// A takeover is the first delivery in a leader epoch. The leader has fenced its predecessors before it.
type takeover struct {
	epoch int32
	at    time.Time
}

// checkFencedLocked checks a confirmed acknowledgement that the leader had to store.
func (c *shareChecker) checkFencedLocked(at position, epoch int32, sent time.Time) {
	for _, t := range c.takeovers[at.partition] {
		if t.epoch > epoch && sent.After(t.at) {
			c.violate("the acknowledgement of %v was confirmed in leader epoch %d, although epoch %d had delivered before it was sent", at, epoch, t.epoch)
			return
		}
	}
}

func (c *shareChecker) closing(s *shareSession) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.closed = true
}

// sending records the acknowledgements of a request before it is sent.
func (c *shareChecker) sending(x *shareExchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range x.acks {
		r := c.records[a.position]
		if a.kind == ackAccept {
			r.maybeAccepted++
		}
		h := r.holds[x.session]
		if a.kind != ackRenew {
			h.ended = true
			r.holds[x.session] = h
		}
	}
}

// survived records that the session still existed when the request arrived.
func (c *shareChecker) survived(x *shareExchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := x.session; s.conflict != "" && x.sent.After(s.conflictAt) {
		c.violate("%s", s.conflict)
	}
}

// acknowledged records the result of the request's acknowledgements for a partition.
func (c *shareChecker) acknowledged(x *shareExchange, partition int32, code int16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	epochs, now := x.epochs[partition], time.Now()
	for _, a := range x.acks {
		if a.partition != partition {
			continue
		}
		c.history.Info("ACKNOWLEDGEMENT", "partition", partition, "offset", a.offset, "type", a.kind, "member", x.session.member, "epochs", epochs, "code", code)
		r := c.records[a.position]
		h := r.holds[x.session]
		live := epochs.same(h.epochs) && now.Before(h.until)
		if code == 0 && live && a.kind != ackRenew { // renewals and records before the start offset need no write
			c.checkFencedLocked(a.position, epochs.high, x.sent)
		}
		switch {
		case code == kerr.InvalidRecordState.Code && a.kind == ackAccept:
			r.maybeAccepted--
		case code != 0:
		case a.kind == ackRenew && live: // as in Kafka, a late one succeeds if the start offset has passed the record
			h.until = x.sent.Add(lockDuration)
			r.holds[x.session] = h
		case a.kind == ackAccept || a.kind == ackReject:
			r.accepted = r.accepted || a.kind == ackAccept && live
			c.finishLocked(a.position, epochs.high, x.sent)
		}
	}
}

func (c *shareChecker) finishLocked(at position, epoch int32, sent time.Time) {
	r := c.records[at]
	if r.newestEpoch > epoch {
		c.violate("the acknowledgement of %v was confirmed in leader epoch %d, but the record was delivered again in epoch %d", at, epoch, r.newestEpoch)
	}
	if r.finishedAt.IsZero() {
		r.finishedAt, r.finishedEpoch = time.Now(), epoch
	}
	c.confirmed++
	if sent.After(c.served) {
		c.served = sent
	}
}

// delivered records that the request has acquired a record.
func (c *shareChecker) delivered(x *shareExchange, at position, value string, count int16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	epochs, now := x.epochs[at.partition], time.Now()
	c.history.Info("DELIVERY", "partition", at.partition, "offset", at.offset, "count", count, "member", x.session.member, "epochs", epochs)
	r := once(c.records, at, &recordHistory{value: value, holds: map[*shareSession]hold{}})
	switch finished := !r.finishedAt.IsZero(); {
	case value != r.value:
		c.violate("%v was delivered as %q, and now as %q", at, r.value, value)
	case count < 1 || count > deliveryLimit:
		c.violate("%v has the delivery count %d, but the limit is %d", at, count, deliveryLimit)
	case finished && (epochs.low > r.finishedEpoch || epochs.low == r.finishedEpoch && x.sent.After(r.finishedAt)):
		c.violate("the acknowledgement of %v was confirmed in leader epoch %d, but the record was delivered again in epoch %d", at, r.finishedEpoch, epochs.low)
	}
	if list := c.takeovers[at.partition]; len(list) == 0 || list[len(list)-1].epoch < epochs.low {
		c.takeovers[at.partition] = append(list, takeover{epochs.low, now})
	}
	acquired := hold{epochs: epochs, until: x.sent.Add(lockDuration)}
	for s, h := range r.holds {
		if s != x.session && s.conflict == "" && !s.closed && !h.ended && h.epochs.same(epochs) && now.Before(h.until) && now.Before(acquired.until) {
			s.conflict = fmt.Sprintf("%v had two holders of a live lock in leader epoch %d, the members %s and %s", at, epochs.low, s.member, x.session.member)
			s.conflictAt = now
		}
	}
	r.holds[x.session], r.newestEpoch = acquired, max(r.newestEpoch, epochs.low)
}

func (c *shareChecker) servedSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.served.Before(t)
}

func (c *shareChecker) confirmations() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.confirmed
}

// checkFinal compares the deliveries and the dead letters with the records that the group's isolation level can read. It
// checks the offsets below ends, all of which the group has finished.
func (c *shareChecker) checkFinal(readable, deadLetters map[position]string, ends [transactors]int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at, r := range c.records {
		if at.offset < ends[at.partition] && r.value != readable[at] {
			c.violate("%v was delivered as %q, but %s", at, r.value, describeReadable(readable[at]))
		}
	}
	for at, value := range deadLetters {
		r := c.records[at]
		switch {
		case at.offset >= ends[at.partition]:
		case value != readable[at]:
			c.violate("%v was dead-lettered as %q, but %s", at, value, describeReadable(readable[at]))
		case r != nil && r.accepted:
			c.violate("%v was dead-lettered, although its holder had accepted it", at)
		}
	}
	for at := range readable {
		_, dead := deadLetters[at]
		if r := c.records[at]; at.offset < ends[at.partition] && !dead && (r == nil || r.maybeAccepted == 0) {
			c.violate("%v was neither accepted nor dead-lettered (delivered: %t)", at, r != nil)
		}
	}
}

func describeReadable(value string) string {
	if value == "" {
		return "the log has no committed record there"
	}
	return fmt.Sprintf("the log has %q", value)
}
