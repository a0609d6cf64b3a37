package main

import (
	"fmt"
	"log"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// Acknowledgement types.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

type acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// A session is a share consumer with its own connection. It reads partition 0.
type session struct {
	*target
	member string
	conn   *peer.Client
	epoch  int32   // of the next request
	held   []int64 // the offsets that it has acquired and not yet acknowledged, ascending

	forgotten bool // the last fetch removed the partition from the session
}

// sharePartitions drives a producer and three consumers of one share partition. No acquisition lock expires.
func sharePartitions(s *target) func() string {
	s.configure("share.record.lock.duration.ms=60000", "share.partition.max.record.locks=100",
		"share.delivery.count.limit="+pick(s, "2", "3", "5"), "share.renew.acknowledge.enable="+mostly(s, "true", "false"))
	s.loadSharePartition()
	sessions, largest := []*session{s.newSession("a"), s.newSession("b"), s.newSession("c")}, pick(s, 3, 8, 60)
	return func() string {
		c := pick(s, sessions...)
		what := ""
		switch n := s.IntN(10); {
		case n < 2:
			size := 1 + s.IntN(largest)
			what = fmt.Sprint("produce ", size, " at ", s.produceBatch(0, size))
		case n < 6 && len(c.held) > 0:
			what = c.member + " " + c.acknowledge()
		default:
			// At the limit of record locks, the brokers treat a partly acquired batch differently.
			what = c.member + " " + c.acquire(largest < 60 && s.IntN(2) == 0)
		}
		return fmt.Sprintf("%s | lag=%d", what, s.shareOffsets(1, nil).Topics[0].Partitions[0].Lag)
	}
}

// loadSharePartition makes the broker load the share partition, by consuming its first record. The session stays open,
// because Kafka unloads the share partitions of a group that has no sessions.
func (s *target) loadSharePartition() {
	s.awaitShareCoordinator()
	call[kmsg.Response](s, 0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: s.name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
	}})
	s.produceBatch(0, 1)
	c := s.newSession("first")
	await("the first record at "+s.address, func() bool {
		c.sendFetch(2, c.fetchRequest())
		return len(c.held) > 0
	})
	c.sendAcknowledgements(2, c.epoch, []acknowledgement{{AcknowledgeTypes: []int8{accept}}})
}

// produceBatch appends one batch, and returns its base offset.
func (s *target) produceBatch(partition int32, records int) int64 {
	b := record.NewBuilder(record.BuilderOptions{})
	for i := range int64(records) {
		if err := b.Append(record.Record{Offset: i, Timestamp: time.Now().UnixMilli()}); err != nil {
			log.Fatal(err)
		}
	}
	return call[*kmsg.ProduceResponse](s, 9, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: s.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.Build()}}},
	}}).Topics[0].Partitions[0].BaseOffset
}

func (s *target) newSession(member string) *session {
	c := &session{target: s, member: member, conn: s.connect(member)}
	s.cleanups = append(s.cleanups, c.conn.Close)
	return c
}

func (c *session) fetchRequest() *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		GroupID: &c.name, MemberID: &c.member, ShareSessionEpoch: c.epoch, MaxWaitMillis: int32(c.patience.Milliseconds() / 3), MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: 500, BatchSize: 500, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: c.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
}

// nextEpoch returns the session epoch for the next request, which is sometimes wrong or closes the session.
func (c *session) nextEpoch() int32 {
	epoch := mostly(c.target, c.epoch, c.epoch, c.epoch+1, c.epoch-1, -1)
	if epoch == -1 && c.forgotten { // Kafka would not release the member's records
		return c.epoch
	}
	return epoch
}

// acquire sends a ShareFetch. With exact, it may acquire a part of a batch.
func (c *session) acquire(exact bool) string {
	req, version := c.fetchRequest(), mostly[int16](c.target, 2, 1)
	req.ShareSessionEpoch, req.MaxRecords, req.BatchSize = c.nextEpoch(), pick[int32](c.target, 1, 2, 5, 500), pick[int32](c.target, 1, 4, 500)
	if version >= 2 && exact {
		req.ShareAcquireMode = 1
	}
	var acks []acknowledgement
	if len(c.held) > 0 && c.IntN(2) == 0 || c.IntN(20) == 0 {
		acks = c.acknowledgements()
		req.Topics[0].Partitions[0].AcknowledgementBatches = acks
		// Kafka acquires records concurrently with the acknowledgements, so this request must not be able to acquire any.
		req.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: c.topicID, Partitions: []int32{0}}}
		if req.IsRenewAck = version >= 2 && renews(acks); req.IsRenewAck && c.IntN(6) > 0 {
			req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords = 0, 0, 0, 0
		}
	}
	return fmt.Sprintf("fetch v%d epoch=%d max=%d batch=%d mode=%d renew=%t acks=%s: %s", version, req.ShareSessionEpoch, req.MaxRecords, req.BatchSize,
		req.ShareAcquireMode, req.IsRenewAck, describeAcknowledgements(acks), c.sendFetch(version, req))
}

func (c *session) sendFetch(version int16, req *kmsg.ShareFetchRequest) string {
	resp := callOn[*kmsg.ShareFetchResponse](c.target, c.conn, version, req)
	text := nameOf(resp.ErrorCode)
	if resp.ErrorCode != 0 {
		return text
	}
	text += fmt.Sprint(" lock=", resp.AcquisitionLockTimeoutMillis)
	c.forgotten = req.ForgottenTopicsData != nil
	var acquired int64
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.AcknowledgeErrorCode == 0 && len(req.Topics) > 0 {
				c.forget(req.Topics[0].Partitions[0].AcknowledgementBatches)
			}
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				text += fmt.Sprintf(" %d:%s/%s", p.Partition, nameOf(p.ErrorCode), nameOf(p.AcknowledgeErrorCode))
			}
			for _, r := range joinRanges(p.AcquiredRecords) {
				// Beyond MaxRecords, Kafka redelivers up to the end of the earlier acquisition, and gregor up to the end of the batch.
				acquired += r.LastOffset - r.FirstOffset + 1
				c.intentional = c.intentional || r.DeliveryCount > 1 && acquired > int64(req.MaxRecords)
				// gregor delivers a record that keeps failing apart from the records before it.
				c.intentional = c.intentional || r.DeliveryCount > 3 && len(p.AcquiredRecords) > 1
				text += fmt.Sprintf(" %d-%d#%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)
				for o := r.FirstOffset; o <= r.LastOffset; o++ {
					c.held = append(c.held, o)
				}
			}
		}
	}
	slices.Sort(c.held)
	c.advance(req.ShareSessionEpoch)
	return text
}

// joinRanges joins adjacent ranges with the same delivery count, because the brokers divide them differently.
func joinRanges(ranges []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) (joined []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	for _, r := range ranges {
		if last := len(joined) - 1; last >= 0 && r.DeliveryCount == joined[last].DeliveryCount && r.FirstOffset == joined[last].LastOffset+1 {
			joined[last].LastOffset = r.LastOffset
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// advance moves the session past a request that was accepted with the given epoch.
func (c *session) advance(epoch int32) {
	c.epoch = epoch + 1
	if epoch == -1 {
		c.held = nil
		time.Sleep(c.patience) // Kafka releases the records after it responds
	}
}

func (c *session) acknowledge() string {
	version, epoch, acks := mostly[int16](c.target, 2, 1), c.nextEpoch(), c.acknowledgements()
	return fmt.Sprintf("acknowledge v%d epoch=%d acks=%s: %s", version, epoch, describeAcknowledgements(acks), c.sendAcknowledgements(version, epoch, acks))
}

func (c *session) sendAcknowledgements(version int16, epoch int32, acks []acknowledgement) string {
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
	}
	resp := callOn[*kmsg.ShareAcknowledgeResponse](c.target, c.conn, version, &kmsg.ShareAcknowledgeRequest{
		GroupID: &c.name, MemberID: &c.member, ShareSessionEpoch: epoch, IsRenewAck: renews(acks) && c.IntN(6) > 0,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: c.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}},
	})
	if resp.ErrorCode == 0 {
		if len(resp.Topics) > 0 && resp.Topics[0].Partitions[0].ErrorCode == 0 {
			c.forget(acks)
		}
		c.advance(epoch)
	}
	return c.render(resp, "CurrentLeader")
}

// forget removes the offsets that acks has given up from c.held.
func (c *session) forget(acks []acknowledgement) {
	c.held = slices.DeleteFunc(c.held, func(o int64) bool {
		return slices.ContainsFunc(acks, func(a acknowledgement) bool {
			return a.FirstOffset <= o && o <= a.LastOffset && a.AcknowledgeTypes[min(o-a.FirstOffset, int64(len(a.AcknowledgeTypes)-1))] != renew
		})
	})
}

// acknowledgements returns up to three ranges of held offsets. One time in four it makes the list invalid.
func (c *session) acknowledgements() (list []acknowledgement) {
	rest := c.held
	for n := 1 + c.IntN(3); n > 0 && len(rest) > 0; n-- {
		rest = rest[pick(c.target, 0, 0, c.IntN(len(rest))):]
		length, limit := 1, pick(c.target, 1, 3, math.MaxInt)
		for length < min(limit, len(rest)) && rest[length] == rest[0]+int64(length) {
			length++
		}
		a := acknowledgement{FirstOffset: rest[0], LastOffset: rest[length-1]}
		for range pick(c.target, 1, 1, length) {
			a.AcknowledgeTypes = append(a.AcknowledgeTypes, mostly(c.target, pick(c.target, accept, release), reject, gap, renew))
		}
		list, rest = append(list, a), rest[length:]
	}
	if list == nil {
		list = []acknowledgement{{AcknowledgeTypes: []int8{accept}}}
	}
	last := &list[len(list)-1]
	switch c.IntN(32) {
	case 0: // reversed
		last.FirstOffset, last.LastOffset = last.LastOffset+1, last.FirstOffset
	case 1: // overlapping
		list = append(list, *last)
	case 2:
		slices.Reverse(list)
	case 3:
		last.AcknowledgeTypes = pick(c.target, nil, append(last.AcknowledgeTypes, accept))
	case 4:
		last.AcknowledgeTypes = []int8{pick[int8](c.target, -1, 5)}
	case 5: // partly beyond what the member holds
		last.LastOffset, last.AcknowledgeTypes = last.LastOffset+1+c.Int64N(9), []int8{accept}
	case 6: // another member's, or finished
		offset := c.Int64N(last.LastOffset + 9)
		list = []acknowledgement{{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{accept}}}
	case 7: // far beyond the end of the log
		list = append(list, acknowledgement{FirstOffset: 1 << 40, LastOffset: math.MaxInt64, AcknowledgeTypes: []int8{accept}})
	}
	return list
}

func renews(acks []acknowledgement) bool {
	return slices.ContainsFunc(acks, func(a acknowledgement) bool { return slices.Contains(a.AcknowledgeTypes, renew) })
}

func describeAcknowledgements(acks []acknowledgement) string {
	var list []string
	for _, a := range acks {
		list = append(list, fmt.Sprint(a.FirstOffset, "-", a.LastOffset, a.AcknowledgeTypes))
	}
	return strings.Join(list, ",")
}
