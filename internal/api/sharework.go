package api

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

const (
	// The memory for one acknowledgement batch and for one forgotten partition, including the growth of their lists.
	ackCost, forgottenCost = 256, 128

	shareMemberIDMax = 36  // characters
	shareClientIDMax = 255 // bytes that a session keeps for gregor explain
)

// A shareWork holds the state of one ShareFetch or ShareAcknowledge request. Its byte slices point into the request
// buffer. Instances are pooled.
type shareWork struct {
	s *Server
	r *Request
	w *wire.Response

	group, member []byte // nil for null
	epoch         int32
	mode          int8
	renew         bool
	fetch         share.Fetch

	ids          []share.ID              // the partitions that the request lists
	acknowledged []share.Acknowledgement // the same partitions with their acknowledgements
	acks         []share.Ack             // of all partitions
	forgotten    []share.ID

	applied bool // acknowledged has results, and is sorted and without duplicates
	flushed bool
	results []shareResult
	leaders []int32 // the leaders that the response refers to
}

var sharePool = sync.Pool{New: func() any { return new(shareWork) }}

func newShareWork(s *Server, r *Request, w *wire.Response) *shareWork {
	q := sharePool.Get().(*shareWork)
	q.s, q.r, q.w = s, r, w
	return q
}

func (q *shareWork) release() {
	if max(cap(q.ids), cap(q.acks), cap(q.forgotten), cap(q.fetch.Parts)) > fetchPooledMax {
		return
	}
	clear(q.acknowledged)
	clear(q.acks)
	clear(q.results)
	q.fetch.Reset()
	*q = shareWork{
		fetch: q.fetch, ids: q.ids[:0], acknowledged: q.acknowledged[:0], acks: q.acks[:0], forgotten: q.forgotten[:0],
		results: q.results[:0], leaders: q.leaders[:0],
	}
	sharePool.Put(q)
}

func (q *shareWork) readHead(d *wire.Decoder) {
	q.group, q.member, q.epoch = d.String(true), d.String(true), d.Int32()
}

// readTopics parses the partitions and their acknowledgements, and reserves memory for them.
func (q *shareWork) readTopics(d *wire.Decoder) error {
	for range d.ArrayLen(true, 18) {
		var id share.ID
		copy(id.TopicID[:], d.Take(len(id.TopicID)))
		partitions := d.ArrayLen(true, 6)
		if err := q.s.reserveOwn(q.r, 2*topicCost(0, partitions)); err != nil {
			return err
		}
		q.ids, q.acknowledged = slices.Grow(q.ids, partitions), slices.Grow(q.acknowledged, partitions)
		for range partitions {
			id.Partition = d.Int32()
			n := d.ArrayLen(true, 18)
			if err := q.s.reserveOwn(q.r, int64(n)*ackCost); err != nil {
				return err
			}
			q.acks = slices.Grow(q.acks, n)
			for range n {
				q.acks = append(q.acks, share.Ack{First: d.Int64(), Last: d.Int64(), Types: d.Bytes(true)})
				d.SkipTags()
			}
			d.SkipTags()
			q.ids = append(q.ids, id)
			q.acknowledged = append(q.acknowledged, share.Acknowledgement{ID: id, Acks: slices.Clip(q.acks[len(q.acks)-n:])})
		}
		d.SkipTags()
		if d.Bad() {
			return errMalformed
		}
	}
	return nil
}

func (q *shareWork) readEnd(d *wire.Decoder) error {
	d.SkipTags()
	if d.Bad() || d.Len() > 0 || max(len(q.group), len(q.member)) > math.MaxInt16 {
		return errMalformed
	}
	return nil
}

// check makes the checks that both APIs start with, in Kafka's order.
func (q *shareWork) check() error {
	if err := q.s.checkShareGroups(); err != nil {
		q.s.logDisabled(q.r, err)
		return err
	}
	if q.group == nil {
		return errcode.New(kerr.InvalidRequest, "the group ID is null")
	}
	if q.s.Authorizer != nil {
		if err := q.s.require(q.r, acl.Read, acl.Group, string(q.group)); err != nil {
			return err
		}
	}
	if len(q.member) == 0 || utf8.RuneCount(q.member) > shareMemberIDMax {
		return errcode.New(kerr.InvalidRequest, "the member ID must have 1 to 36 characters")
	}
	return nil
}

// Admit implements share.Fetch.Caller.
func (q *shareWork) Admit(id share.ID) error {
	if q.s.Authorizer == nil {
		return nil
	}
	return q.s.requireTopic(q.r, acl.Read, "", id.TopicID)
}

// Flush sends the earlier responses of the connection before the request waits.
func (q *shareWork) Flush() error {
	q.r.Account.Waiting(true)
	if q.flushed {
		return nil
	}
	q.flushed = true
	q.r.BeginWait()
	return q.w.Flush()
}

func compareShareIDs(a, b share.ID) int {
	return cmp.Or(bytes.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition))
}

// mergeDuplicates sorts the partitions, and joins the acknowledgements of one that is listed repeatedly. Kafka applies only
// the last list, but reports success for all.
func (q *shareWork) mergeDuplicates() {
	list := q.acknowledged
	slices.SortFunc(list, func(a, b share.Acknowledgement) int { return compareShareIDs(a.ID, b.ID) })
	q.acknowledged, q.applied = list[:0], true
	for rest := list; len(rest) > 0; {
		a, n := rest[0], 1
		for ; n < len(rest) && rest[n].ID == a.ID; n++ {
			a.Acks = append(a.Acks, rest[n].Acks...)
		}
		if n > 1 {
			slices.SortFunc(a.Acks, func(a, b share.Ack) int { return cmp.Compare(a.First, b.First) })
			a.Acks = slices.CompactFunc(a.Acks, func(a, b share.Ack) bool {
				return a.First == b.First && a.Last == b.Last && bytes.Equal(a.Types, b.Types)
			})
		}
		q.acknowledged, rest = append(q.acknowledged, a), rest[n:]
	}
	clear(list[len(q.acknowledged):])
}

// addAcknowledged adds the results of the acknowledgements to q.results, and sorts these by topic and partition.
func (q *shareWork) addAcknowledged() {
	byID := func(a, b shareResult) int { return compareShareIDs(a.ID, b.ID) }
	slices.SortFunc(q.results, byID)
	if !q.applied {
		return
	}
	fetched := len(q.results)
	for i := range q.acknowledged {
		r := shareResult{ID: q.acknowledged[i].ID, ackErr: q.acknowledged[i].Err}
		if at, ok := slices.BinarySearchFunc(q.results[:fetched], r, byID); ok {
			q.results[at].ackErr = r.ackErr
		} else {
			q.results = append(q.results, r)
		}
	}
	slices.SortFunc(q.results, byID)
}

// throttle charges a response without records, and returns throttle_time_ms.
func (q *shareWork) throttle() int32 {
	if q.r.Account == nil {
		return 0
	}
	return mute(q.r, q.r.Account.End())
}

// writeError writes a response with a top-level error and no partitions.
func (q *shareWork) writeError(err error) {
	q.writeHead(q.throttle(), err, 0)
	q.writeTopics(nil)
}

func (q *shareWork) writeHead(throttleMs int32, err error, lockDuration time.Duration) {
	q.w.Buf = binary.BigEndian.AppendUint32(q.w.Buf, uint32(throttleMs))
	q.writeCode(err)
	if q.r.Key == int16(kmsg.ShareFetch) || q.r.Version >= 2 {
		q.w.Buf = binary.BigEndian.AppendUint32(q.w.Buf, uint32(lockDuration.Milliseconds()))
	}
}

// writeCode writes an error code and its message.
func (q *shareWork) writeCode(err error) {
	code := errcode.Of(err)
	if code != 0 {
		q.s.apis[q.r.Key].stats.countError(code)
	}
	q.w.Buf = wire.AppendNullableString(binary.BigEndian.AppendUint16(q.w.Buf, uint16(code)), errcode.Message(err), true)
}

// writeTopics writes q.results and the rest of the response.
func (q *shareWork) writeTopics(writePartition func(*shareResult)) {
	w, topics := q.w, 0
	for i := range q.results {
		if i == 0 || q.results[i].TopicID != q.results[i-1].TopicID {
			topics++
		}
	}
	w.Buf = wire.AppendArrayLen(w.Buf, topics, true)
	for list := q.results; len(list) > 0; {
		n := 1
		for n < len(list) && list[n].TopicID == list[0].TopicID {
			n++
		}
		w.Buf = wire.AppendArrayLen(append(w.Buf, list[0].TopicID[:]...), n, true)
		for i := range n {
			writePartition(&list[i])
		}
		w.Buf, list = append(w.Buf, 0), list[n:]
	}
	nodes, n := q.s.nodeEndpoints(q.leaders, nil, q.r.Listener)
	w.Buf = append(append(wire.AppendArrayLen(w.Buf, n, true), nodes...), 0)
}

func movesLeader(err error) bool {
	return errors.Is(err, replica.ErrNotLeaderOrFollower) || errors.Is(err, replica.ErrFencedLeaderEpoch)
}

// writeLeader writes CurrentLeader. As in Kafka, it is zero unless the client has to find the leader (KIP-951).
func (q *shareWork) writeLeader(id share.ID, needed bool) {
	var leader, epoch int32
	if needed {
		leader, epoch = q.s.leaderOf(nil, id.TopicID, id.Partition)
		q.leaders = append(q.leaders, leader)
	}
	q.w.Buf = binary.BigEndian.AppendUint32(q.w.Buf, uint32(leader))
	q.w.Buf = append(binary.BigEndian.AppendUint32(q.w.Buf, uint32(epoch)), 0)
}
