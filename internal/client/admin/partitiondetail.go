package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/logview"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// replicaTimeout limits the wait for a broker that is not the partition's leader.
const replicaTimeout = 2 * time.Second

// ErrNeedsGregor means that a partition's leader does not describe its log.
var ErrNeedsGregor = errors.New("the leader runs Apache Kafka or an earlier release of gregor, and does not describe its log")

// A PartitionDetail is everything that a cluster reports about one partition. Each offset and size may be Unknown.
type PartitionDetail struct {
	Topic       string          `json:"topic"`
	Partition   int32           `json:"partition"`
	Leader      int32           `json:"leader"` // -1 if the partition is offline
	LeaderEpoch int32           `json:"leaderEpoch"`
	Status      PartitionStatus `json:"status"`
	Reason      string          `json:"reason,omitempty"` // see Partition

	LogStart      int64 `json:"logStartOffset"`
	LastStable    int64 `json:"lastStableOffset"`
	HighWatermark int64 `json:"highWatermark"`
	End           int64 `json:"logEndOffset"`

	Replicas  []ReplicaPosition   `json:"replicas"`  // the preferred leader first
	Groups    []GroupPosition     `json:"groups"`    // those with an offset in the partition, the lowest offset first
	Producers []PartitionProducer `json:"producers"` // those with an open transaction first, then by producer ID

	Log *logview.Log `json:"log,omitempty"` // only from a gregor leader

	// These say why a part is missing or incomplete.
	LeaderErr error `json:"-"`
	GroupsErr error `json:"-"`
}

// A ReplicaPosition is how far one replica has copied a partition.
type ReplicaPosition struct {
	Broker   int32     `json:"broker"`
	Leader   bool      `json:"leader"`
	InSync   bool      `json:"inSync"`
	Offline  bool      `json:"offline"`
	Adding   bool      `json:"adding,omitempty"` // a reassignment is adding it
	End      int64     `json:"logEndOffset"`
	Lag      int64     `json:"lag"`               // in offsets, behind the leader's log end offset
	CaughtUp time.Time `json:"caughtUp,omitzero"` // when a lagging replica last had all records; only gregor reports it
	Size     int64     `json:"size"`              // needs the permission Describe on the cluster
}

// A GroupPosition is a group's offset in one partition.
type GroupPosition struct {
	Group     string `json:"group"`
	Type      string `json:"type"`
	State     string `json:"state"`
	Committed int64  `json:"committed"` // for a share group, its start offset
	Lag       int64  `json:"lag"`
	PastEnd   bool   `json:"pastEnd,omitempty"` // see GroupPartition

	DeletedUnread int64 `json:"deletedUnread,omitempty"` // see GroupPartition
}

// A PartitionProducer is a Producer with the ID of its open transaction.
type PartitionProducer struct {
	Producer
	TransactionalID string `json:"transactionalId,omitempty"` // only if a transaction is open, and the user may describe it
}

// InspectPartition describes one partition. It fails only if the partition's metadata cannot be read. Without the
// permission Read on the topic, the result has no log and no producers. Without DescribeConfigs, the log has no configs
// and no predictions.
func (c *Client) InspectPartition(ctx context.Context, id topic.Partition) (*PartitionDetail, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.selectOne(ctx, id)
	if err != nil {
		return nil, err
	}
	p := s.partitions[0]
	d := &PartitionDetail{
		Topic: id.Topic, Partition: id.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
		LogStart: Unknown, LastStable: Unknown, HighWatermark: Unknown, End: Unknown, Groups: []GroupPosition{}, Producers: []PartitionProducer{},
	}
	offline := offlineReplicas(s.brokers, p.Replicas, p.OfflineReplicas)
	for _, broker := range p.Replicas {
		d.Replicas = append(d.Replicas, ReplicaPosition{
			Broker: broker, Leader: broker == p.Leader, InSync: slices.Contains(p.ISR, broker), Offline: slices.Contains(offline, broker),
			End: Unknown, Lag: Unknown, Size: Unknown,
		})
	}
	var requests sync.WaitGroup
	var sizes dirListing
	var adding []int32
	requests.Go(func() { d.GroupsErr = c.loadGroupPositions(ctx, d, id) })
	requests.Go(func() { sizes = c.replicaSizes(ctx, s, p) })
	requests.Go(func() { d.Status, d.Reason, adding = c.statusOf(ctx, s) })
	c.loadLeaderView(ctx, d, id)
	requests.Wait()
	for i := range d.Replicas {
		d.Replicas[i].Adding = slices.Contains(adding, d.Replicas[i].Broker)
	}
	d.derive(sizes)
	return d, ctx.Err()
}

// selectOne is selectPartitions for one partition. The error for a partition that does not exist satisfies NotFound.
func (c *Client) selectOne(ctx context.Context, id topic.Partition) (*clusterState, error) {
	s, err := c.selectPartitions(ctx, []Selection{{Topic: id.Topic}})
	if err != nil {
		return nil, err
	}
	count := len(s.partitions)
	if s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return p.Partition != id.Partition }); len(s.partitions) == 0 {
		return nil, topicError(id.Topic, kerr.UnknownTopicOrPartition, fmt.Sprintf("it has no partition %d: want 0 to %d", id.Partition, count-1))
	}
	return s, nil
}

func (c *Client) replicaSizes(ctx context.Context, s *clusterState, p kadm.PartitionDetail) dirListing {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	hosts := slices.DeleteFunc(s.brokerIDs(), func(broker int32) bool { return !slices.Contains(p.Replicas, broker) })
	l, _ := c.listDirs(ctx, hosts, []topic.Partition{partitionID(p)}) // a size that is not reported stays Unknown
	return l
}

// derive computes the lags and fills in the sizes.
func (d *PartitionDetail) derive(sizes dirListing) {
	for i := range d.Replicas {
		r := &d.Replicas[i]
		if r.End >= 0 && d.End >= 0 {
			r.Lag = max(d.End-r.End, 0)
		}
		for _, log := range sizes.replicas {
			if log.Broker == r.Broker && !log.Future {
				r.Size = log.Size
			}
		}
	}
	for i := range d.Groups {
		g := &d.Groups[i]
		caughtUp := g.Lag == 0 // only placeholders may follow
		if g.Type != ShareGroup && d.HighWatermark >= 0 && !g.PastEnd && !caughtUp {
			g.Lag = max(0, d.HighWatermark-max(g.Committed, d.LogStart)) // the high watermark may have been read first
		}
	}
}

func (c *Client) loadGroupPositions(ctx context.Context, d *PartitionDetail, id topic.Partition) error {
	groups, incomplete, err := c.SummarizeGroups(ctx, LagOptions{Topic: id.Topic})
	for _, g := range groups {
		for _, p := range g.Partitions {
			if p.Partition == id.Partition && p.Committed >= 0 {
				d.Groups = append(d.Groups, GroupPosition{g.Group.Group, g.Type, g.State, p.Committed, p.Lag, p.PastEnd, p.DeletedUnread})
			}
		}
	}
	slices.SortStableFunc(d.Groups, func(a, b GroupPosition) int { return cmp.Compare(a.Committed, b.Committed) })
	if err := cmp.Or(err, incomplete); err != nil {
		return err
	}
	return c.CheckGroupVisibility(ctx)
}

// loadLeaderView sets the log, the producers and the offsets of the partition and its replicas.
func (c *Client) loadLeaderView(ctx context.Context, d *PartitionDetail, id topic.Partition) {
	if d.Leader >= 0 {
		limited, cancel := context.WithTimeout(ctx, 2*surveyTimeout)
		defer cancel()
		var view logview.Response
		var producers []kmsg.DescribeProducersResponseTopicPartitionActiveProducer
		view, producers, d.LeaderErr = c.askLeader(limited, d.Leader, id, logview.Query{})
		d.Log = view.Log
		for i := range producers {
			d.Producers = append(d.Producers, PartitionProducer{Producer: producerOf(id, &producers[i])})
		}
		c.nameTransactions(ctx, d.Producers)
	}
	if d.Log == nil {
		c.loadListedOffsets(ctx, d, id)
		return
	}
	d.LogStart, d.LastStable, d.HighWatermark, d.End = d.Log.LogStart, d.Log.LastStable, d.Log.HighWatermark, d.Log.End
	for i := range d.Replicas {
		r := &d.Replicas[i]
		if k := slices.IndexFunc(d.Log.Followers, func(f logview.Follower) bool { return f.Broker == r.Broker }); k >= 0 {
			r.End, r.CaughtUp = d.Log.Followers[k].End, d.Log.Followers[k].CaughtUp
		} else if r.Leader {
			r.End = d.End
		}
	}
}

// askLeader sends a query in DescribeProducers. It also returns the producers if the error is ErrNeedsGregor.
func (c *Client) askLeader(ctx context.Context, leader int32, id topic.Partition, q logview.Query) (
	view logview.Response, _ []kmsg.DescribeProducersResponseTopicPartitionActiveProducer, _ error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: id.Topic, Partitions: []int32{id.Partition}}}
	query, _ := json.Marshal(q) // a number cannot fail
	req.UnknownTags.Set(extension.LogViewTag, query)
	r, err := c.kafka.Broker(int(leader)).RetriableRequest(ctx, req) // franz-go's routing would drop the tag
	if err != nil {
		return view, nil, fmt.Errorf("broker %d: %w", leader, err)
	}
	resp := r.(*kmsg.DescribeProducersResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return view, nil, errNoResult
	}
	p := &resp.Topics[0].Partitions[0]
	if err := responseError(p.ErrorCode, p.ErrorMessage); err != nil {
		return view, nil, fmt.Errorf("%v: %w", id, err)
	}
	err = ErrNeedsGregor
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == extension.LogViewTag {
			err = json.Unmarshal(value, &view)
		}
	})
	switch {
	case err != nil:
		return logview.Response{}, p.ActiveProducers, err
	case view.Error != "":
		err = fmt.Errorf("%v: %s", id, view.Error)
	case q.Offset == nil && view.Log == nil, q.Offset != nil && view.Explanation == nil:
		err = errNoResult
	}
	return view, p.ActiveProducers, err
}

// nameTransactions sorts producers, and sets the transactional IDs of the open transactions that the user may describe.
func (c *Client) nameTransactions(ctx context.Context, producers []PartitionProducer) {
	slices.SortFunc(producers, func(a, b PartitionProducer) int { // as unsigned, -1 is the highest
		return cmp.Or(cmp.Compare(uint64(a.TransactionStart), uint64(b.TransactionStart)), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	req, open := kmsg.NewPtrListTransactionsRequest(), map[int64]*PartitionProducer{}
	for i := range producers {
		if p := &producers[i]; p.TransactionStart >= 0 {
			req.ProducerIDFilters, open[p.ProducerID] = append(req.ProducerIDFilters, p.ProducerID), p
		}
	}
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	for _, shard := range c.kafka.RequestSharded(ctx, req) {
		if listed, ok := shard.Resp.(*kmsg.ListTransactionsResponse); ok && shard.Err == nil {
			for _, state := range listed.TransactionStates {
				if p := open[state.ProducerID]; p != nil {
					p.TransactionalID = state.TransactionalID
				}
			}
		}
	}
}

// loadListedOffsets sets the offsets from ListOffsets. The lag in DescribeLogDirs would not do, because a follower
// measures it against its own high watermark.
func (c *Client) loadListedOffsets(ctx context.Context, d *PartitionDetail, id topic.Partition) {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout+surveyTimeout)
	defer cancel()
	followers, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	var requests sync.WaitGroup
	for i := range d.Replicas {
		if r := &d.Replicas[i]; !r.Offline && !r.Leader {
			requests.Go(func() { r.End, _ = c.listOffset(followers, r.Broker, id, logEndQuery()) })
		}
	}
	if d.Leader >= 0 { // in this order, no offset is above the next one
		d.LogStart, _ = c.listOffset(ctx, d.Leader, id, OffsetQuery{Timestamp: EarliestTimestamp})
		d.LastStable, _ = c.listOffset(ctx, d.Leader, id, OffsetQuery{Timestamp: LatestTimestamp, ReadCommitted: true})
		d.HighWatermark, _ = c.listOffset(ctx, d.Leader, id, OffsetQuery{Timestamp: LatestTimestamp})
		d.End, _ = c.listOffset(ctx, d.Leader, id, logEndQuery())
	}
	requests.Wait()
	if i := slices.IndexFunc(d.Replicas, func(r ReplicaPosition) bool { return r.Leader }); i >= 0 {
		d.Replicas[i].End = d.End
	}
}

// listOffset returns one broker's offset for a timestamp, or Unknown and an error.
func (c *Client) listOffset(ctx context.Context, broker int32, id topic.Partition, q OffsetQuery) (int64, error) {
	offsets, err := listOffsetsWithRetries(ctx, c.kafka.Broker(int(broker)), q, id)
	return valueOrUnknown(offsets, id), err
}

// ExplainRecord says why the record at an offset is still there, and when it will be removed. It needs the permissions Read
// and DescribeConfigs on the topic. If the leader is not gregor, it explains only offsets outside the log, and returns
// ErrNeedsGregor for others.
func (c *Client) ExplainRecord(ctx context.Context, id topic.Partition, offset int64) (*logview.Explanation, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	for attempt := 1; ; attempt++ {
		e, err := c.explainRecord(ctx, id, offset)
		if !errors.Is(err, kerr.NotLeaderForPartition) || attempt == surveyAttempts || backoff.Sleep(ctx, surveyBackoff) != nil {
			return e, err
		}
	}
}

func (c *Client) explainRecord(ctx context.Context, id topic.Partition, offset int64) (*logview.Explanation, error) {
	s, err := c.selectOne(ctx, id)
	if err != nil {
		return nil, err
	}
	leader := s.partitions[0].Leader
	if leader < 0 {
		return nil, fmt.Errorf("%v: %w", id, withMessage(kerr.LeaderNotAvailable, "the partition is offline, and only its leader can explain a record"))
	}
	view, _, err := c.askLeader(ctx, leader, id, logview.Query{Offset: &offset})
	if !errors.Is(err, ErrNeedsGregor) {
		return view.Explanation, err
	}
	start, startErr := c.listOffset(ctx, leader, id, OffsetQuery{Timestamp: EarliestTimestamp})
	end, endErr := c.listOffset(ctx, leader, id, logEndQuery())
	if err := cmp.Or(startErr, endErr); err != nil {
		return nil, err
	}
	if start <= offset && offset < end {
		return nil, fmt.Errorf("%v has %s, but %w", id, logview.Offsets(start, end), ErrNeedsGregor)
	}
	e := logview.Explain(&logview.Facts{Log: &logview.Log{Now: time.Now().UTC(), LogStart: start, End: end}, Offset: offset})
	e.Topic, e.Partition = id.Topic, id.Partition
	return e, nil
}
