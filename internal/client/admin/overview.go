package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Overview extends the result of DescribeCluster with the warnings of Health, the quorum and the disks.
type Overview struct {
	Cluster
	Warnings []string    `json:"warnings,omitempty"`
	Holds    []hold.Hold `json:"holds,omitempty"` // of the brokers that respond

	Topics          int `json:"topics"` // without the internal ones
	UnderReplicated int `json:"underReplicated"`
	Offline         int `json:"offline"` // partitions without a leader

	HiddenTopics bool `json:"hiddenTopics,omitempty"` // Topics may lack some that the user may not describe

	// Unconfirmed means that the metadata, and with it the counts of partitions, may not show a failure yet. Problems says why.
	Unconfirmed bool `json:"unconfirmed"`

	Quorum *Quorum `json:"quorum,omitempty"` // nil if Problems says why
	Disks  []Disk  `json:"disks,omitempty"`  // without their replicas, so Replicas and Size are Unknown

	Brokers map[int32]*BrokerContact `json:"-"` // the online brokers
}

// A BrokerContact is the result of the request for one broker's time series.
type BrokerContact struct {
	TimeSeries *timeseries.Source // nil if Err is set
	Err        error
}

// Responded reports whether the broker has responded, with or without a time series.
func (b *BrokerContact) Responded() bool {
	return b.Err == nil || Denied(b.Err) || isAny(b.Err, ErrNoTimeSeries)
}

// Overview describes the cluster within a few seconds, also if brokers hang or the quorum is lost. It returns the parts that
// the user may see.
func (c *Client) Overview(ctx context.Context) (*Overview, error) {
	o := &Overview{Brokers: map[int32]*BrokerContact{}}
	var settings []string
	s, err := c.survey(ctx, o.surveyBrokers,
		func(ctx context.Context, c *Client, s *clusterState) { o.Holds, _ = c.holdsOf(ctx, s) },
		func(ctx context.Context, c *Client, s *clusterState) { settings = c.settingWarnings(ctx, s) })
	if err != nil {
		return nil, err
	}
	_, notices := noticesOf(s.storageProblems)
	o.Warnings = slices.Concat(s.hiddenWarnings(), s.emptyOfflineBrokers(), notices, settings)
	o.Holds = append(o.Holds, s.announcedHolds()...)
	o.summarize(s)
	return o, nil
}

// surveyBrokers sets o.Brokers and o.Disks.
func (o *Overview) surveyBrokers(ctx context.Context, c *Client, s *clusterState) {
	ids := s.brokerIDs()
	disks := make([][]Disk, len(ids))
	for _, id := range ids {
		o.Brokers[id] = &BrokerContact{}
	}
	c.eachBroker(ids, func(i int, _ kmsg.Requestor) { disks[i] = c.surveyBroker(ctx, ids[i], o.Brokers[ids[i]]) })
	o.Disks = slices.Concat(disks...)
}

// surveyBroker fills in contact, and returns the disks of a broker.
func (c *Client) surveyBroker(ctx context.Context, id int32, contact *BrokerContact) []Disk {
	if contact.TimeSeries, contact.Err = c.BrokerTimeSeries(ctx, id); Denied(contact.Err) {
		return nil
	}
	l, _ := c.listDirs(ctx, []int32{id}, []topic.Partition{}) // the problems have the failure
	disks := disksOf(l, contact.TimeSeries)
	for i := range disks {
		disks[i].Replicas, disks[i].Size = Unknown, Unknown
	}
	return disks
}

func (o *Overview) summarize(s *clusterState) {
	o.ID, o.Partitions, o.Problems, o.Repair = s.id, s.partitionCount(), s.problems(), s.repair
	if s.quorumErr == nil {
		o.Quorum = quorumOf(s.quorum)
	}
	o.Unconfirmed, o.HiddenTopics = leaveUnconfirmed(o.Problems), s.hidden.UserTopics
	nodes := s.nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		o.Nodes = append(o.Nodes, *nodes[id])
	}
	for p := range s.allPartitions {
		if p.Topic != "" && p.Partition == 0 && topic.IsRegular(p.Topic) {
			o.Topics++
		}
		if p.Leader < 0 {
			o.Offline++
		} else if s.running.underReplicated(p) {
			o.UnderReplicated++
		}
	}
}

// repairStatusFrom is RepairStatus through a given broker, within promptTimeout.
func repairStatusFrom(ctx context.Context, from kmsg.Requestor) (*selfrepair.Status, error) {
	return promptly(ctx, func(ctx context.Context) (*selfrepair.Status, error) { return requestRepairStatus(ctx, from) })
}
