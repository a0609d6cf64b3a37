package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Election is a change of the leader of one partition.
type Election struct {
	Partition topic.Partition `json:"partition"`
	Old       int32           `json:"old"` // -1 if the partition is offline
	New       int32           `json:"new"`

	// Replicas says what each choice of an unclean election loses. It is empty if the controller does not compare logs.
	Replicas []bestlog.Choice `json:"replicas,omitempty"`
}

// An ElectionPlan lists the elections that ElectLeaders requests.
type ElectionPlan struct {
	Unclean   bool       `json:"unclean"`
	Elections []Election `json:"elections"`

	topicIDs topicIDs
}

// PlanElections plans to elect the preferred leaders of the selected partitions, or of all if none is selected. With unclean,
// it instead plans to elect the best online replica of each offline partition, even if it lacks records. The error names
// the partitions that need an election but have no candidate. The plan covers the others, and is nil if the selection is
// invalid.
func (c *Client) PlanElections(ctx context.Context, unclean bool, selected ...Selection) (*ElectionPlan, error) {
	s, err := c.selectPartitions(ctx, selected)
	if err != nil {
		return nil, err
	}
	plan := &ElectionPlan{Unclean: unclean, Elections: []Election{}, topicIDs: s.topicIDs}
	var blocked []topic.Partition
	tiered, diskLost := map[string]bool{}, false
	for _, p := range s.partitions {
		if !needsElection(p.Leader, p.Replicas, unclean) {
			continue
		}
		i := slices.IndexFunc(p.Replicas, func(id int32) bool {
			_, online := s.brokers[id]
			return online && !slices.Contains(p.OfflineReplicas, id) && (unclean || id == p.Replicas[0] && slices.Contains(p.ISR, id))
		})
		if _, running := s.brokers[p.Replicas[0]]; i < 0 && unclean && running && len(p.Replicas) == 1 {
			resumes, err := c.resumesFromTier(ctx, partitionID(p).Topic, tiered)
			if err != nil {
				return nil, err
			}
			if resumes {
				i = 0
			}
			diskLost = diskLost || !resumes
		}
		if i < 0 {
			blocked = append(blocked, partitionID(p))
		} else {
			plan.Elections = append(plan.Elections, Election{Partition: partitionID(p), Old: p.Leader, New: p.Replicas[i]})
		}
	}
	if unclean {
		if err := c.compareLogs(ctx, plan); err != nil {
			return nil, err
		}
	}
	switch {
	case len(blocked) == 0 && len(selected) == 0:
		return plan, c.checkHiddenElections(ctx, s, unclean)
	case len(blocked) == 0:
		return plan, nil
	case diskLost:
		err = withMessage(kerr.EligibleLeadersNotAvailable, "all replicas are offline; a broker runs without the disk of an only replica, so restart it with that disk; "+
			`if the disk is lost, see "Only replica on a lost disk" in docs/recovery.md`)
	case unclean:
		err = withMessage(kerr.EligibleLeadersNotAvailable, "all replicas are offline; start one of their brokers, or restart it with the replica's disk; "+
			`if the disk is lost, see "Only replica on a lost disk" in docs/recovery.md`)
	default:
		err = withMessage(kerr.PreferredLeaderNotAvailable, "the preferred replica is offline or out of sync; run `gregor cluster health` for the cause")
	}
	return plan, fmt.Errorf("%s: %w", somePartitions(blocked), err)
}

func needsElection(leader int32, replicas []int32, unclean bool) bool {
	return len(replicas) > 0 && (leader < 0 || !unclean && leader != replicas[0])
}

// checkHiddenElections returns an error if a plan for all partitions may lack some.
func (c *Client) checkHiddenElections(ctx context.Context, s *clusterState, unclean bool) error {
	err := c.loadHidden(ctx, s)
	if err != nil || s.hidden.Unknown() {
		return cmp.Or(err, errHiddenReplicas)
	}
	if n := s.hidden.Count(func(p visibility.Partitions) bool { return needsElection(p.Leader, p.Replicas, unclean) }); n > 0 {
		return withMessage(kerr.TopicAuthorizationFailed, "cannot elect the leaders of "+human.Count(n, "partition")+" of hidden topics")
	}
	return nil
}

// resumesFromTier reports whether a topic is tiered, so that a replica on a new disk can lead it. known caches the results.
func (c *Client) resumesFromTier(ctx context.Context, name string, known map[string]bool) (bool, error) {
	if tiered, found := known[name]; found {
		return tiered, nil
	}
	configs, err := c.resourceConfigs(ctx, ConfigResource{Kind: TopicConfigs, Name: name})
	if unauthorized(err) {
		return true, nil // the controller decides
	}
	value := configs["remote.storage.enable"].Value
	known[name] = value != nil && *value == "true"
	return known[name], err
}

// somePartitions names the first few partitions of a list, and counts the rest.
func somePartitions(list []topic.Partition) string {
	var text strings.Builder
	text.WriteString(list[0].String())
	for _, p := range list[1:min(len(list), partitionsNamedMax)] {
		text.WriteString(", " + p.String())
	}
	if more := len(list) - partitionsNamedMax; more > 0 {
		fmt.Fprintf(&text, ", and %d more", more)
	}
	return text.String()
}

// ElectLeaders requests the elections of a plan. It removes those that fail from the plan, and records the leaders that the
// controller elected in the others.
func (c *Client) ElectLeaders(ctx context.Context, plan *ElectionPlan) error {
	var partitions []topic.Partition
	for _, e := range plan.Elections {
		partitions = append(partitions, e.Partition)
	}
	results, err := c.elect(ctx, plan.topicIDs, plan.Unclean, partitions)
	old := map[topic.Partition]int32{}
	var names []string
	plan.Elections = slices.DeleteFunc(plan.Elections, func(e Election) bool {
		failure, responded := results[e.Partition]
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", e.Partition, failure))
		} else if responded {
			old[e.Partition], names = e.Old, append(names, e.Partition.Topic)
		}
		return failure != nil || !responded
	})
	changed := func(p kadm.PartitionDetail) bool { leader, ok := old[partitionID(p)]; return !ok || p.Leader != leader }
	c.awaitMetadata(ctx, names, func(s *clusterState) bool {
		return !slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool { return !changed(p) })
	})
	if !plan.Unclean || len(names) == 0 {
		return err
	}
	if m, failure := topicMetadata(ctx, c.kafka, names...); failure == nil { // the controller prefers an eligible replica
		leaders := map[topic.Partition]int32{}
		for _, p := range stateOf(m).partitions {
			leaders[partitionID(p)] = p.Leader
		}
		for i, e := range plan.Elections {
			if leader, ok := leaders[e.Partition]; ok && leader >= 0 {
				plan.Elections[i].New = leader
			}
		}
	}
	return err
}

// elect requests elections and returns the result of each partition. An election that is not needed counts as a success.
func (c *Client) elect(ctx context.Context, planned topicIDs, unclean bool, partitions []topic.Partition) (map[topic.Partition]error, error) {
	results := map[topic.Partition]error{}
	for chunk := range slices.Chunk(partitions, resourcesPerRequest) {
		req := kmsg.NewPtrElectLeadersRequest()
		if unclean {
			req.ElectionType = int8(kadm.ElectLiveReplica)
		}
		ids := topicIDs{}
		for name, numbers := range byTopic(chunk) {
			if unclean {
				ids[name] = planned[name]
			}
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: name, Partitions: numbers})
		}
		resp, err := req.RequestWith(ctx, pinnedController{c, ids})
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return results, err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == kerr.ElectionNotNeeded.Code {
					p.ErrorCode = 0
				}
				results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = responseError(p.ErrorCode, p.ErrorMessage)
			}
		}
	}
	return results, nil
}

// byTopic groups partition numbers by topic.
func byTopic(partitions []topic.Partition) map[string][]int32 {
	numbers := map[string][]int32{}
	for _, p := range partitions {
		numbers[p.Topic] = append(numbers[p.Topic], p.Partition)
	}
	return numbers
}
