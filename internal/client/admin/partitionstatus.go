package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A PartitionStatus says whether a partition is healthy.
type PartitionStatus string

// The statuses of a partition, from best to worst.
const (
	StatusOK              PartitionStatus = "ok"
	StatusUnderReplicated PartitionStatus = "under-replicated"
	StatusUnknown         PartitionStatus = "unknown"       // the brokers do not confirm what the metadata says
	StatusImpaired        PartitionStatus = "impaired"      // an in-sync replica reports that some reads or writes fail
	StatusUnderMinISR     PartitionStatus = "under-min-isr" // writes with acks=all are rejected
	StatusOffline         PartitionStatus = "offline"
)

// metadataStatus classifies a partition by its metadata alone. minISR is 0 if it is not known.
func (running runningMoves) metadataStatus(name string, p *kmsg.MetadataResponseTopicPartition, minISR int) PartitionStatus {
	adding := running[topic.Partition{Topic: name, Partition: p.Partition}].AddingReplicas
	switch {
	case p.Leader < 0:
		return StatusOffline
	case len(p.ISR) < topic.RequiredISR(minISR, p.Replicas, adding):
		return StatusUnderMinISR
	case topic.UnderReplicated(p.Replicas, adding, p.ISR):
		return StatusUnderReplicated
	}
	return StatusOK
}

// A serviceReport is one broker's response about the partitions that it leads or follows according to the metadata.
type serviceReport struct {
	ListedOffsets               // the high watermarks
	followed      ListedOffsets // of the partitions that it follows in sync
	failure       error         // why the broker has not responded
}

// serviceReports has a report for each broker that is in an ISR. Metadata alone cannot show that a partition works, because
// it does not change without a quorum, and says nothing about disks.
type serviceReports struct {
	from    map[int32]*serviceReport
	running runningMoves
}

// openingAttempts limits the requests for partitions that a leader rejects, as it does while it is still opening them.
const openingAttempts = 10

// askReplicas returns the reports for the partitions of s. Only ctx limits its time.
func (c *Client) askReplicas(ctx context.Context, s *clusterState) serviceReports {
	led, followed := map[int32][]topic.Partition{}, map[int32][]topic.Partition{}
	reports := serviceReports{from: map[int32]*serviceReport{}}
	for _, p := range s.partitions {
		if p.Leader < 0 {
			continue
		}
		led[p.Leader] = append(led[p.Leader], partitionID(p))
		for _, id := range append(slices.Clip(p.ISR), p.Leader) {
			if id != p.Leader {
				followed[id] = append(followed[id], partitionID(p))
			}
			if reports.from[id] == nil {
				reports.from[id] = &serviceReport{}
			}
		}
	}
	var requests sync.WaitGroup
	requests.Go(func() { reports.running = c.movesBehindShortISRs(ctx, s) })
	for id, report := range reports.from {
		requests.Go(func() {
			report.fill(ctx, c.promptBroker(id), led[id], followed[id])
			report.failure = cmp.Or(c.outage.brokers[id], report.failure)
		})
	}
	requests.Wait()
	return reports
}

// statusOf returns the status of the only partition of s, and the reason for StatusImpaired and StatusUnknown. It also
// returns the replicas that a reassignment is adding.
func (c *Client) statusOf(ctx context.Context, s *clusterState) (_ PartitionStatus, reason string, adding []int32) {
	ctx, cancel := c.statusStep(ctx)
	defer cancel()
	detail := s.partitions[0]
	p := kmsg.MetadataResponseTopicPartition{Partition: detail.Partition, Leader: detail.Leader, Replicas: detail.Replicas, ISR: detail.ISR}
	reports := c.askReplicas(ctx, s)
	status, reason := reports.status(detail.Topic, &p, 0)
	return status, reason, reports.running[partitionID(detail)].AddingReplicas
}

func (r *serviceReport) fill(ctx context.Context, broker kmsg.Requestor, led, followed []topic.Partition) {
	q := OffsetQuery{Timestamp: LatestTimestamp, Service: true}
	r.ListedOffsets, r.failure = ListOffsets(ctx, broker.Request, q, led...)
	if r.failure == nil {
		// A leader notices a follower's full disk only after the next write has failed.
		r.followed, r.failure = ListOffsets(ctx, broker.Request, OffsetQuery{Timestamp: LatestTimestamp, AnyReplica: true, Service: true}, followed...)
	}
	for attempt := 1; r.failure == nil && attempt < openingAttempts; attempt++ {
		rejected := slices.DeleteFunc(slices.Collect(maps.Keys(r.Errors)), func(p topic.Partition) bool {
			return r.obstacles[p] != "" || !isAny(r.Errors[p], kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.OffsetNotAvailable)
		})
		if len(rejected) == 0 || backoff.Sleep(ctx, surveyBackoff) != nil {
			return
		}
		again, _ := ListOffsets(ctx, broker.Request, q, rejected...) // after a failure, the first response stands
		maps.Copy(r.Offsets, again.Offsets)
		maps.Copy(r.obstacles, again.obstacles)
		for p := range again.Offsets {
			delete(r.Errors, p)
		}
	}
}

// failures says which leaders have not returned all offsets.
func (reports serviceReports) failures() (all error) {
	for _, id := range slices.Sorted(maps.Keys(reports.from)) {
		if r := reports.from[id]; len(r.Errors) > 0 {
			all = errors.Join(all, fmt.Errorf("offsets from broker %d: %w", id, cmp.Or(r.failure, r.firstError())))
		}
	}
	return all
}

// end returns the high watermark of a partition, or Unknown.
func (reports serviceReports) end(name string, p *kmsg.MetadataResponseTopicPartition) int64 {
	if p.Leader < 0 {
		return Unknown
	}
	return valueOrUnknown(reports.from[p.Leader].Offsets, topic.Partition{Topic: name, Partition: p.Partition})
}

// status classifies a partition. It returns a reason for StatusImpaired and StatusUnknown. minISR is 0 if it is not known.
func (reports serviceReports) status(name string, p *kmsg.MetadataResponseTopicPartition, minISR int) (_ PartitionStatus, reason string) {
	claimed := reports.running.metadataStatus(name, p, minISR)
	if claimed == StatusOffline {
		return claimed, ""
	}
	id, leader := topic.Partition{Topic: name, Partition: p.Partition}, reports.from[p.Leader]
	switch obstacle, err := leader.obstacles[id], leader.Errors[id]; {
	case leader.failure != nil:
		return StatusUnknown, fmt.Sprintf("the leader, broker %d, %s (%v)", p.Leader, whyNoResponse(leader.failure), leader.failure)
	case claimed == StatusUnderMinISR && leader.doubt == "":
		return claimed, ""
	case obstacle != "":
		return StatusImpaired, human.Printable(obstacle)
	case errors.Is(err, kerr.KafkaStorageError):
		return StatusImpaired, fmt.Sprintf("the log of the leader, broker %d, is offline", p.Leader)
	case leader.doubt != "":
		return StatusUnknown, fmt.Sprintf("broker %d cannot confirm that it is still the leader (%s)", p.Leader, human.Printable(leader.doubt))
	case err != nil:
		return StatusUnknown, fmt.Sprintf("the leader, broker %d, does not return the offsets (%s)", p.Leader, contactFailure(err))
	}
	for _, follower := range p.ISR {
		if failure := reports.from[follower].failure; failure != nil {
			return StatusUnknown, fmt.Sprintf("the in-sync replica on broker %d %s (%v)", follower, whyNoResponse(failure), failure)
		}
		if obstacle := reports.from[follower].followed.obstacles[id]; obstacle != "" {
			return StatusImpaired, human.Printable(obstacle)
		}
	}
	return claimed, ""
}
