package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// TierStatus is the progress of tiered storage in a cluster.
type TierStatus struct {
	Problems   []Problem         `json:"problems"`           // of the brokers' storage, which includes the tier
	Partitions []TieredPartition `json:"partitions"`         // those with a problem come first
	Warnings   []string          `json:"warnings,omitempty"` // about topics that were not checked
}

// Healthy reports whether neither a broker nor a partition has a problem.
func (s *TierStatus) Healthy() bool {
	return len(s.Problems) == 0 && (len(s.Partitions) == 0 || s.Partitions[0].Problem == "")
}

// A TieredPartition is the upload progress of one partition. An offset that its leader did not report is Unknown.
type TieredPartition struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Leader        int32  `json:"leader"`
	LogStart      int64  `json:"logStartOffset"`
	LocalStart    int64  `json:"localLogStartOffset"`
	TieredEnd     int64  `json:"lastTieredOffset"` // -1 if nothing is uploaded
	HighWatermark int64  `json:"highWatermark"`
	Pending       int64  `json:"pendingOffsets"` // not uploaded yet, including those of the active segment
	CopyDisabled  bool   `json:"copyDisabled"`
	Problem       string `json:"problem,omitempty"`
}

// TierStatus returns the progress of the selected partitions, or of all tiered partitions. Selecting a topic that is not
// tiered is an error.
func (c *Client) TierStatus(ctx context.Context, selected ...Selection) (*TierStatus, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	s, err := c.selectPartitions(ctx, selected)
	if err != nil {
		return nil, err
	}
	settings, err := c.topicSettings(ctx, s.topicNames())
	if err != nil {
		return nil, err
	}
	enabled := func(name, key string) bool {
		return strings.EqualFold(strings.TrimSpace(settings[name].overrides[key]), "true")
	}
	for _, one := range selected {
		if !enabled(one.Topic, "remote.storage.enable") {
			err = errors.Join(err, fmt.Errorf("topic %s does not have remote.storage.enable=true, or you may not describe its configs", one.Topic))
		}
	}
	if err != nil {
		return nil, err
	}
	var warnings []string
	if len(selected) == 0 && (c.CheckTopicVisibility(ctx) != nil || slices.ContainsFunc(s.topicNames(), func(name string) bool { return settings[name].minISR == 0 })) {
		warnings = []string{"only the topics on which this user has Describe and DescribeConfigs were checked"}
	}
	s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return !enabled(p.Topic, "remote.storage.enable") })
	online, _ := s.withLeader() // the others are reported below

	status := &TierStatus{Problems: []Problem{}, Partitions: []TieredPartition{}, Warnings: warnings}
	timestamps := []int64{EarliestTimestamp, EarliestLocalTimestamp, latestTieredTimestamp, LatestTimestamp}
	offsets, errs := make([]map[topic.Partition]int64, len(timestamps)), make([]error, len(timestamps))
	var requests sync.WaitGroup
	for i, timestamp := range timestamps {
		requests.Go(func() { offsets[i], errs[i] = c.offsetsAt(ctx, online, timestamp) })
	}
	var unknown string
	requests.Go(func() {
		i := slices.IndexFunc(s.partitions, func(p kadm.PartitionDetail) bool { return p.Leader >= 0 })
		if i >= 0 && c.problemsAreHidden(ctx, s.partitions[i].Leader) {
			unknown = "unknown: the leader's problems need Describe on the cluster"
		}
	})
	reported := c.storageProblems(ctx, s.brokers)
	status.Problems = append(status.Problems, problemsOf(reported, Unresponsive, StorageFailure, SetAsideData)...)
	requests.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for _, detail := range s.partitions {
		id := partitionID(detail)
		p := TieredPartition{
			Topic: id.Topic, Partition: id.Partition, Leader: detail.Leader, CopyDisabled: enabled(id.Topic, "remote.log.copy.disable"), Pending: Unknown,
			LogStart: valueOrUnknown(offsets[0], id), LocalStart: valueOrUnknown(offsets[1], id),
			TieredEnd: valueOrUnknown(offsets[2], id), HighWatermark: valueOrUnknown(offsets[3], id),
		}
		failed := slices.IndexFunc(offsets, func(found map[topic.Partition]int64) bool { _, ok := found[id]; return !ok })
		switch {
		case detail.Leader < 0:
			p.Problem = "the partition is offline"
		case failed >= 0:
			p.Problem = fmt.Sprintf("ListOffsets failed (first failure: %v)", errs[failed])
		default:
			p.Pending = max(p.HighWatermark-max(p.TieredEnd+1, p.LogStart), 0)
			p.Problem = cmp.Or(p.problemAmong(reported), unknown)
		}
		status.Partitions = append(status.Partitions, p)
	}
	slices.SortStableFunc(status.Partitions, func(a, b TieredPartition) int { return cmp.Compare(min(len(b.Problem), 1), min(len(a.Problem), 1)) })
	return status, nil
}
