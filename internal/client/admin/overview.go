package admin

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/history"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// An Overview extends the result of DescribeCluster with the warnings of Health, the quorum and the disks.
type Overview struct {
	Cluster
	Warnings []string `json:"warnings,omitempty"`

	Topics          int `json:"topics"` // without the internal ones
	UnderReplicated int `json:"underReplicated"`
	Offline         int `json:"offline"` // partitions without a leader

	Quorum *Quorum `json:"quorum,omitempty"` // nil if Problems says why
	Disks  []Disk  `json:"disks,omitempty"`  // without their replicas, so Replicas and Size are Unknown

	Brokers map[int32]*BrokerContact `json:"-"` // the online brokers
}

// A BrokerContact is the result of the request for one broker's history.
type BrokerContact struct {
	History *history.Source // nil if Err is set
	Err     error
}

// Responded reports whether the broker has responded, with or without a history.
func (b *BrokerContact) Responded() bool {
	return b.Err == nil || Denied(b.Err) || isAny(b.Err, ErrNoHistory)
}

// Overview describes the cluster within a few seconds, also if brokers hang or the quorum is lost. It returns the parts that
// the user may see.
func (c *Client) Overview(ctx context.Context) (*Overview, error) {
	source, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	m, err := topicMetadata(ctx, source)
	if err != nil {
		return nil, err
	}
	s, o := stateOf(m), &Overview{Brokers: map[int32]*BrokerContact{}}
	s.hideProbeTopics()
	ids := s.brokerIDs()
	problems, disks := make([][]brokerProblem, len(ids)), make([][]Disk, len(ids))
	var requests sync.WaitGroup
	surveyed := make(chan int32, len(ids))
	for i, id := range ids {
		contact := &BrokerContact{}
		o.Brokers[id] = contact
		requests.Go(func() {
			problems[i], disks[i] = c.surveyBroker(ctx, s.brokers[id], contact)
			surveyed <- id
		})
	}
	s.quorumErr = errNoBroker
	for range ids {
		if id := <-surveyed; o.Brokers[id].Responded() {
			s.quorum, s.quorumErr = c.surveyController(ctx, s.brokers[id], o)
			break
		}
	}
	if s.quorumErr == nil || unauthorized(s.quorumErr) {
		o.Warnings = c.promptWarnings(ctx, s)
	}
	requests.Wait()
	s.storageProblems, o.Disks = slices.Concat(problems...), slices.Concat(disks...)
	s.unavailable = c.unavailablePartitions(ctx, s)
	o.summarize(s)
	return o, nil
}

// surveyController returns the quorum, and sets o.Quorum and o.Repair.
func (c *Client) surveyController(ctx context.Context, through kgo.BrokerMetadata, o *Overview) (quorumPartition, error) {
	spare, release, err := c.spareConnection(through)
	if err != nil {
		return quorumPartition{}, err
	}
	defer release()
	p, err := promptly(ctx, func(ctx context.Context) (quorumPartition, error) { return quorumFrom(ctx, spare) })
	if err != nil {
		return p, err
	}
	o.Quorum = quorumOf(p)
	if status, _ := repairStatusFrom(ctx, spare); status != nil && status.Enabled {
		o.Repair = status
	}
	return p, nil
}

// surveyBroker fills in contact, and returns the problems and the disks of a broker.
func (c *Client) surveyBroker(ctx context.Context, b kgo.BrokerMetadata, contact *BrokerContact) ([]brokerProblem, []Disk) {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout) // a broker that hangs uses it up with the first request
	defer cancel()
	if contact.History, contact.Err = c.BrokerHistory(ctx, b.NodeID); Denied(contact.Err) {
		return nil, nil
	}
	problems := c.storageProblems(ctx, map[int32]kgo.BrokerMetadata{b.NodeID: b})
	l, _ := c.listDirs(ctx, []int32{b.NodeID}, []topic.Partition{}) // problems has the failure
	disks := disksOf(l, contact.History)
	for i := range disks {
		disks[i].Replicas, disks[i].Size = Unknown, Unknown
	}
	return problems, disks
}

// promptWarnings returns the warnings of Health that can be found within half of promptTimeout.
func (c *Client) promptWarnings(ctx context.Context, s *clusterState) []string {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout/2)
	defer cancel()
	var partly, internal, elr []string
	var requests sync.WaitGroup
	requests.Go(func() { partly, _ = c.visibility(ctx, max(len(s.partitions), 1)) })
	requests.Go(func() {
		internal = append(s.internalTopicWarnings(c.internalMinISRs(ctx, s)), c.protectionWarnings(ctx, s)...)
	})
	requests.Go(func() { elr = c.elrWarnings(ctx, s) })
	requests.Wait()
	return slices.Concat(partly, internal, elr)
}

func (o *Overview) summarize(s *clusterState) {
	o.ID, o.Partitions, o.Problems = s.id, len(s.partitions), s.problems()
	nodes := s.nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		o.Nodes = append(o.Nodes, *nodes[id])
	}
	for _, p := range s.partitions {
		if p.Partition == 0 && !topic.IsInternal(p.Topic) {
			o.Topics++
		}
		if p.Leader < 0 {
			o.Offline++
		} else if len(p.ISR) < len(p.Replicas) {
			o.UnderReplicated++
		}
	}
}

// repairStatusFrom is RepairStatus through a given broker, within promptTimeout.
func repairStatusFrom(ctx context.Context, from kmsg.Requestor) (*selfrepair.Status, error) {
	return promptly(ctx, func(ctx context.Context) (*selfrepair.Status, error) { return requestRepairStatus(ctx, from) })
}
