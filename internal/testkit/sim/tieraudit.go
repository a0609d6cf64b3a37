package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// cleanupTimeout is how soon uploads and deletions must finish in a cluster without faults.
const cleanupTimeout = time.Minute

// An ending is the way in which the remote segments of the main topic are deleted at the end of a run.
type ending int

const (
	deleteTopic ending = iota
	deleteAllRecords
	disableTiering
	endings
)

// tierSettled returns an error until all replicas of the tiered topics other than the main one have the same high
// watermark, at their log end. A follower learns the high watermark later than the producer, and serves nothing above it.
func (s *simulation) tierSettled() error {
	if !s.plan.tier.enabled {
		return nil
	}
	img, _ := s.metadata.image()
	for _, name := range []string{txnTopic, expiringTopic} {
		t := img.Topic(name)
		if t == nil {
			continue
		}
		for i := range t.Partitions {
			p := topic.Partition{Topic: name, Partition: int32(i)}
			all := replicasOfTopic(s.nodes, p, t.ID)
			for _, r := range all {
				if o := r.log.Offsets(); o.End != all[0].log.Offsets().End || o.HighWatermark != o.End {
					return fmt.Errorf("%v: %v", p, all)
				}
			}
		}
	}
	return nil
}

// auditTier reads every replica of the tiered partitions across both tiers. The cluster must have settled.
func (s *simulation) auditTier() {
	if !s.plan.tier.enabled {
		return
	}
	img, _ := s.metadata.image()
	var audits []func() error
	for p := range int32(partitions) {
		all := replicasOf(s.nodes, p)
		audits = append(audits, func() error { return s.auditRecords(p, all) })
	}
	for p := range int32(transactors) {
		all := replicasOfTopic(s.nodes, topic.Partition{Topic: txnTopic, Partition: p}, img.Topic(txnTopic).ID)
		audits = append(audits, func() error { return s.auditTransactions(p, all) })
	}
	if t := img.Topic(expiringTopic); t != nil {
		for _, r := range replicasOfTopic(s.nodes, topic.Partition{Topic: expiringTopic}, t.ID) {
			audits = append(audits, func() error {
				c := s.clientOf(r.node)
				defer c.nodes[0].Close()
				if err := c.readExpiring(s.ctx, s, t.ID, r); err != nil {
					return fmt.Errorf("topic %s on node %d: %w; %v", expiringTopic, r.node, err, r)
				}
				return nil
			})
		}
	}
	done := make(chan struct{}, len(audits))
	for _, audit := range audits {
		s.running.Go(func() {
			if err := audit(); err != nil {
				s.checker.violate("%v", err)
			}
			done <- struct{}{}
		})
	}
	s.await("reading all replicas across the tiers", serviceTimeout, func() error {
		if len(done) < len(audits) {
			return fmt.Errorf("%d reads have not reached the high watermark", len(audits)-len(done))
		}
		return nil
	})
}

// clientOf returns a client of one node. The caller closes its connection.
func (s *simulation) clientOf(id int32) *client {
	return &client{nodes: []*peer.Client{s.connect(s.nodes[id-1])}}
}

// auditRecords checks that all replicas of a partition of the main topic serve the same bytes.
func (s *simulation) auditRecords(p int32, all []liveReplica) error {
	var first []byte
	for i, r := range all {
		c := s.clientOf(r.node)
		set, err := c.readBatches(s.ctx, topicName, p, r.log.Offsets().LogStart)
		c.nodes[0].Close()
		if i == 0 {
			first = set
		}
		if err != nil || !bytes.HasSuffix(set, first) && !bytes.HasSuffix(first, set) {
			return fmt.Errorf("partition %d: node %d serves other records than the other replicas (%v)", p, r.node, err)
		}
		s.checker.read(p, set)
	}
	return nil
}

// auditTransactions checks that all replicas of a partition of txnTopic serve the same committed records, and that all
// earlier responses agree with them. The transactors have compared the leader's records with their commits.
func (s *simulation) auditTransactions(p int32, all []liveReplica) error {
	var first []int64
	for i, r := range all {
		c := s.clientOf(r.node)
		committed := offsetsOf(c.readPartition(s.ctx, txnTopic, p, 12, true))
		c.nodes[0].Close()
		if i == 0 {
			first = committed
		}
		if !slices.Equal(first, committed) {
			return fmt.Errorf("%s-%d has the committed records %v on node %d, but %v on node %d", txnTopic, p, first, all[0].node, committed, r.node)
		}
	}
	if err := s.reads.check(p, first); err != nil {
		return fmt.Errorf("%s-%d: %w", txnTopic, p, err)
	}
	return nil
}

// emptyBucket checks that uploads and retention have caught up. Then it deletes all tiered records, and checks that no
// object of any segment remains. All clients must have stopped.
func (s *simulation) emptyBucket() {
	if !s.plan.tier.enabled || !s.await("uploads and retention", cleanupTimeout, s.tierCaughtUp) {
		return
	}
	at := s.nodes[0]
	ok := s.operate("deleting a topic", at, deleteRequest(txnTopic)) && s.operate("deleting a topic", at, deleteRequest(expiringTopic))
	switch s.plan.tier.ending {
	case deleteTopic:
		ok = ok && s.operate("deleting a topic", at, deleteRequest(topicName))
	case deleteAllRecords:
		for p := range int32(partitions) {
			s.checker.releaseAll(p)
			ok = ok && s.operate("deleting all records", s.leaderOf(p), deleteRecordsRequest(p, -1))
		}
	case disableTiering:
		for p := range int32(partitions) {
			s.checker.releaseAll(p)
		}
		ok = ok && s.operate("disabling tiering", at, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topicName,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "remote.storage.enable", Value: new("false")}, {Name: "remote.log.delete.on.disable", Value: new("true")},
			},
		}}})
	}
	if ok {
		s.await("deleting all remote segments", cleanupTimeout, s.noSegmentObjects)
	}
}

func (s *simulation) leaderOf(p int32) *node {
	img, _ := s.metadata.image()
	return s.nodes[img.Topic(topicName).Partitions[p].Leader-1]
}

// tierCaughtUp returns an error unless the idle main topic has left the disks of all replicas, and retention by time has
// emptied expiringTopic.
func (s *simulation) tierCaughtUp() error {
	for p := range int32(partitions) {
		for _, r := range replicasOf(s.nodes, p) {
			if o := r.log.Offsets(); o.LocalStart() < o.End {
				return fmt.Errorf("partition %d: node %d still has [%d,%d) on its disk", p, r.node, o.LocalStart(), o.End)
			}
		}
	}
	img, _ := s.metadata.image()
	t := img.Topic(expiringTopic)
	if t == nil {
		return nil
	}
	for _, r := range replicasOfTopic(s.nodes, topic.Partition{Topic: expiringTopic}, t.ID) {
		if o := r.log.Offsets(); r.state.Leading && s.expiring.exceedsRetention(o.End-o.LogStart, s.plan.tier.segmentBytes) {
			return fmt.Errorf("topic %s exceeds its retention: %v", expiringTopic, r)
		}
	}
	return nil
}

func (s *simulation) noSegmentObjects() error {
	leaked := slices.DeleteFunc(s.bucket.Keys(""), func(key string) bool {
		return !strings.HasSuffix(key, logSuffix) && !strings.HasSuffix(key, indexesSuffix) && !strings.HasSuffix(key, manifestSuffix)
	})
	if len(leaked) > 0 {
		return fmt.Errorf("%d objects are leaked, such as %s", len(leaked), leaked[0])
	}
	return nil
}
