package sim

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The share group consumes txnTopic, which has the transactors' records and batches without a transaction.
const (
	shareGroupName  = "q"
	deadLetterTopic = "dlq.q"
	shareConsumers  = 2 // per partition
	lockDuration    = 2 * time.Second
	deliveryLimit   = 3
)

// The acknowledgement types of the protocol.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

func (p plan) shareGroupConfigs() *kmsg.IncrementalAlterConfigsRequest {
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "share.auto.offset.reset", Value: new("earliest")},
		{Name: "errors.deadletterqueue.topic.name", Value: new(deadLetterTopic)},
		{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
	}
	if p.shareCommitted {
		configs = append(configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "share.isolation.level", Value: new("read_committed")})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroupName, Configs: configs},
	}}
}

// feedQueue writes batches of several records, so that consumers can acquire and acknowledge parts of a batch.
func (c *client) feedQueue(ctx context.Context) {
	for n := 0; ctx.Err() == nil; time.Sleep(upTo(c.rng, 4*produceInterval)) {
		b := record.NewBuilder(record.BuilderOptions{})
		for offset := range 1 + c.rng.Int64N(5) {
			n++
			if err := b.Append(record.Record{Offset: offset, Timestamp: time.Now().UnixMilli(), Value: fmt.Append(nil, "job", n)}); err != nil {
				panic("BUG: " + err.Error())
			}
		}
		retry(ctx, c, batchRequest(txnTopic, c.partition, b.Build()), 9, produceCode)
	}
}

// runShareMember is a member of the share group that occasionally leaves or stops sending heartbeats. It makes the group
// coordinator initialize the share partitions. The consumers need no membership, because leaders do not check it.
func (c *client) runShareMember(ctx context.Context) {
	beat := &kmsg.ShareGroupHeartbeatRequest{GroupID: shareGroupName, MemberID: "member", SubscribedTopicNames: []string{txnTopic}}
	for ; ctx.Err() == nil; time.Sleep(upTo(c.rng, 6*produceInterval)) {
		resp, ok := retry(ctx, c, beat, 1, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
		switch {
		case !ok || resp.MemberEpoch < 0:
			beat.MemberEpoch = 0
		case c.rng.IntN(15) == 0:
			beat.MemberEpoch = -1
		default:
			beat.MemberEpoch = resp.MemberEpoch
		}
	}
}

// A shareConsumer accepts, releases, rejects and renews records at random. It sometimes stalls until its locks have
// expired, closes its session, or crashes. It stays with a node while that node serves its own partition.
type shareConsumer struct {
	*client
	s       *simulation
	topicID uuid.UUID
	member  string
	session *shareSession // nil if there is none
	epoch   int32         // of the session's next request
	held    []heldRecord  // in the order of partition and offset
}

type heldRecord struct {
	position
	gap bool // the response had no record at this offset, or a transaction marker
}

func (c *client) consumeShares(ctx context.Context, s *simulation) {
	img, _ := s.metadata.image()
	sc := &shareConsumer{client: c, s: s, topicID: img.Topic(txnTopic).ID}
	for sc.restart(); ctx.Err() == nil; time.Sleep(upTo(c.rng, 2*produceInterval)) {
		switch c.rng.IntN(40) {
		case 0:
			sc.crash()
		case 1, 2:
			time.Sleep(upTo(c.rng, 2*lockDuration))
		case 3:
			sc.close(ctx)
			c.nextNode() // may find a deposed leader
		}
		sc.exchange(ctx)
	}
}

// restart continues as a new member. It follows each abandoned request, because such a request may still arrive, and
// would then act on the member's next session.
func (sc *shareConsumer) restart() {
	sc.member, sc.session = fmt.Sprintf("%016x", sc.rng.Uint64()), nil
}

func (sc *shareConsumer) crash() {
	sc.nodes[sc.at].Close()
	sc.nodes[sc.at] = sc.s.connect(sc.s.nodes[sc.at])
	sc.restart()
}

// close ends the session with a last set of acknowledgements.
func (sc *shareConsumer) close(ctx context.Context) {
	if sc.session != nil {
		sc.checker.shares.closing(sc.session)
		sc.epoch = -1
		sc.acknowledge(ctx, sc.decide(false))
		sc.session = nil
	}
}

// exchange sends acknowledgements in a request of their own, or a fetch that may carry some.
func (sc *shareConsumer) exchange(ctx context.Context) {
	for served := false; !served && ctx.Err() == nil; {
		if sc.session == nil {
			sc.session, sc.epoch, sc.held = &shareSession{member: sc.member}, 0, nil
		}
		if len(sc.held) > 0 && sc.rng.IntN(5) == 0 {
			served = sc.acknowledge(ctx, sc.decide(true))
		} else {
			served = sc.fetch(ctx, sc.decide(false))
		}
		if !served || sc.needsMetadata() {
			sc.close(ctx)
			sc.nextNode()
		}
	}
}

// needsMetadata reports whether only a metadata refresh would make a real consumer leave its node. Without fast failover, an
// isolated leader keeps its connections and returns empty responses, as in Kafka.
func (sc *shareConsumer) needsMetadata() bool {
	id := sc.s.nodes[sc.at].id
	return sc.s.avoided.Load() == id && sc.s.plan.slow.has(id)
}

// decide chooses an acknowledgement for most of the held records.
func (sc *shareConsumer) decide(mayRenew bool) (acks []acknowledgement) {
	types := []int8{ackAccept, ackAccept, ackAccept, ackAccept, ackAccept, ackAccept, ackAccept, ackAccept, ackAccept, ackRelease, ackRelease, ackReject}
	if mayRenew {
		types = append(types, slices.Repeat([]int8{ackRenew}, 12)...)
	}
	kind, mixed := pick(sc.rng, types), sc.rng.IntN(3) == 0
	sc.held = slices.DeleteFunc(sc.held, func(r heldRecord) bool {
		if mixed {
			kind = pick(sc.rng, types)
			if sc.rng.IntN(8) == 0 {
				return false
			}
		}
		if r.gap {
			acks = append(acks, acknowledgement{r.position, ackGap})
			return true
		}
		acks = append(acks, acknowledgement{r.position, kind})
		return kind != ackRenew
	})
	return acks
}

// batchesOf returns the acknowledgements of a partition, with one batch for each run of adjacent offsets.
func batchesOf(acks []acknowledgement, partition int32) (batches []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) {
	for _, a := range acks {
		if a.partition != partition {
			continue
		}
		if len(batches) == 0 || batches[len(batches)-1].LastOffset != a.offset-1 {
			batches = append(batches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: a.offset})
		}
		b := &batches[len(batches)-1]
		b.LastOffset, b.AcknowledgeTypes = a.offset, append(b.AcknowledgeTypes, a.kind)
	}
	for i, b := range batches {
		if slices.Min(b.AcknowledgeTypes) == slices.Max(b.AcknowledgeTypes) {
			batches[i].AcknowledgeTypes = b.AcknowledgeTypes[:1]
		}
	}
	return batches
}

// send sends a request of the session. If the session does not survive, it returns nil.
func (sc *shareConsumer) send(ctx context.Context, req kmsg.Request, acks []acknowledgement) (kmsg.Response, *shareExchange) {
	n := sc.s.nodes[sc.at]
	x := &shareExchange{session: sc.session, acks: acks, sent: time.Now()}
	sc.checker.shares.sending(x)
	before := n.leaderEpochs()
	resp, err := sc.nodes[sc.at].Request(ctx, req, 2)
	if err != nil {
		sc.restart()
		return nil, nil
	}
	x.epochs = before.until(n.leaderEpochs())
	var code int16
	switch r := resp.(type) {
	case *kmsg.ShareFetchResponse:
		code = r.ErrorCode
	case *kmsg.ShareAcknowledgeResponse:
		code = r.ErrorCode
	}
	if code != 0 {
		// The session ends only with its connection, and no other client uses this member ID.
		sc.checker.violate("node %d rejected %s of member %s in session epoch %d: %v", n.id, kmsg.NameForKey(req.Key()), sc.member, sc.epoch, kerr.ErrorForCode(code))
		sc.restart()
		return nil, nil
	}
	sc.epoch++
	sc.checker.shares.survived(x)
	return resp, x
}

// acknowledge sends a ShareAcknowledge request, and reports whether the session has survived.
func (sc *shareConsumer) acknowledge(ctx context.Context, acks []acknowledgement) bool {
	req := &kmsg.ShareAcknowledgeRequest{GroupID: new(shareGroupName), MemberID: &sc.member, ShareSessionEpoch: sc.epoch}
	req.IsRenewAck = slices.ContainsFunc(acks, func(a acknowledgement) bool { return a.kind == ackRenew })
	for p := range int32(transactors) {
		partition := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p}
		for _, b := range batchesOf(acks, p) {
			partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
		}
		if len(partition.AcknowledgementBatches) == 0 {
			continue
		}
		if req.Topics == nil {
			req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: sc.topicID}}
		}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	resp, x := sc.send(ctx, req, acks)
	if resp == nil {
		return false
	}
	for _, t := range resp.(*kmsg.ShareAcknowledgeResponse).Topics {
		for _, p := range t.Partitions {
			sc.checker.shares.acknowledged(x, p.Partition, p.ErrorCode)
		}
	}
	return true
}

// fetch sends a ShareFetch request, and reports whether the node serves the consumer's own partition. Half of the sessions
// also have the other partition.
func (sc *shareConsumer) fetch(ctx context.Context, acks []acknowledgement) (served bool) {
	req := &kmsg.ShareFetchRequest{
		GroupID: new(shareGroupName), MemberID: &sc.member, ShareSessionEpoch: sc.epoch, MaxWaitMillis: 1000, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: pick(sc.rng, []int32{2, 20, 500}), BatchSize: pick(sc.rng, []int32{2, 500}), ShareAcquireMode: int8(sc.rng.IntN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: sc.topicID}},
	}
	for p := range int32(transactors) {
		if batches := batchesOf(acks, p); len(batches) > 0 || p == sc.partition || sc.epoch == 0 && sc.rng.IntN(2) == 0 {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p, AcknowledgementBatches: batches})
		}
	}
	resp, x := sc.send(ctx, req, acks)
	if resp == nil {
		return false
	}
	served = true
	for _, t := range resp.(*kmsg.ShareFetchResponse).Topics {
		for _, p := range t.Partitions {
			sc.checker.shares.acknowledged(x, p.Partition, p.AcknowledgeErrorCode)
			sc.receive(x, p)
			served = served && (p.ErrorCode == 0 || p.Partition != sc.partition)
		}
	}
	slices.SortFunc(sc.held, func(a, b heldRecord) int { return a.compare(b.position) })
	sc.held = slices.Compact(sc.held) // a record can be acquired again after its lock has expired
	return served
}

func (sc *shareConsumer) receive(x *shareExchange, p kmsg.ShareFetchResponseTopicPartition) {
	values := map[int64]string{}
	for b, err := range record.Batches(p.Records) {
		if err != nil || b.Verify() != nil {
			sc.checker.violate("share partition %d served a corrupt batch", p.Partition)
			return
		}
		for r, err := range b.Records() {
			if err == nil && !b.IsControl() {
				values[r.Offset] = string(r.Value)
			}
		}
	}
	for _, acquired := range p.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; offset++ {
			at := position{p.Partition, offset}
			sc.held = append(sc.held, heldRecord{at, values[offset] == ""})
			sc.checker.shares.delivered(x, at, values[offset], acquired.DeliveryCount)
		}
	}
}

// nodeEpochs are the leader epochs of txnTopic's partitions as one process knows them, or -1 where it has no replica.
type nodeEpochs struct {
	process *process
	epochs  [transactors]int32
}

// leaderEpochs may be called by any goroutine.
func (n *node) leaderEpochs() (e nodeEpochs) {
	e.process = n.started.Load()
	for p := range e.epochs {
		e.epochs[p] = -1
		if b := e.process.broker.Load(); b != nil {
			if hosted, err := b.API().Replicas.Partition(topic.Partition{Topic: txnTopic, Partition: int32(p)}); err == nil {
				e.epochs[p] = hosted.State().LeaderEpoch
			}
		}
	}
	return e
}

// until returns the leader epochs in which a node may have served a request between two observations.
func (e nodeEpochs) until(after nodeEpochs) (ranges [transactors]epochRange) {
	for p := range ranges {
		ranges[p] = epochRange{-1, math.MaxInt32}
		if e.process == after.process && after.epochs[p] >= 0 {
			ranges[p] = epochRange{e.epochs[p], after.epochs[p]}
		}
	}
	return ranges
}
