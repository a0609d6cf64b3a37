package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

const seeAllRemedy = "that needs Describe on topic:* without a Deny, and Describe on the cluster"

// partlyChecked is the warning of a check that may not have seen all topics.
const partlyChecked = "only the topics that this user may describe were fully checked, not all: " + seeAllRemedy

var (
	errHiddenReplicas = withMessage(kerr.TopicAuthorizationFailed, "cannot check all replicas, because ACLs may hide topics from this user: "+seeAllRemedy)
	errBlind          = fmt.Errorf("cannot check any partition without the permission Describe on topics: %w", kerr.TopicAuthorizationFailed)
)

// loadHidden adds the partitions that ACLs have removed from a state of all topics.
func (c *Client) loadHidden(ctx context.Context, s *clusterState) (err error) {
	s.hidden, err = visibility.Topics(ctx, c.kafka, visibility.WithPartitions)
	return err
}

// hiddenWarnings returns the warning for a result that needs the names of topics.
func (s *clusterState) hiddenWarnings() []string {
	if !s.hidden.Topics {
		return nil
	}
	return []string{partlyChecked}
}

// checkNoneHidden returns an error unless the user sees all replicas of the brokers.
func (s *clusterState) checkNoneHidden(brokers []int32) error {
	if s.hidden.Unknown() {
		return errHiddenReplicas
	}
	for _, id := range brokers {
		if n := s.hidden.Count(func(p visibility.Partitions) bool { return slices.Contains(p.Replicas, id) }); n > 0 {
			return withMessage(kerr.TopicAuthorizationFailed,
				fmt.Sprintf("broker %d has %s of hidden topics, which only a user with Describe on them can move", id, human.Count(n, "replica")))
		}
	}
	return nil
}

// allPartitions yields the visible partitions, and then the hidden ones. Those have no topic name, and their number is an index of
// s.hidden.Partitions.
func (s *clusterState) allPartitions(yield func(kadm.PartitionDetail) bool) {
	for _, p := range s.partitions {
		if !yield(p) {
			return
		}
	}
	for i, p := range s.hidden.Partitions {
		for range p.Count {
			if !yield(kadm.PartitionDetail{Partition: int32(i), Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}) {
				return
			}
		}
	}
}

// partitionCount includes the hidden partitions.
func (s *clusterState) partitionCount() int {
	return len(s.partitions) + s.hidden.Count(func(visibility.Partitions) bool { return true })
}

// CheckTopicVisibility returns an error if a list of all topics may lack those of other users.
func (c *Client) CheckTopicVisibility(ctx context.Context) error {
	hidden, err := visibility.Topics(ctx, c.kafka, visibility.Summary)
	if err == nil && hidden.UserTopics {
		return errors.New("only the topics that this user may describe are included, not all: " + seeAllRemedy)
	}
	return err
}

// CheckGroupVisibility returns an error if a list of all groups may lack some.
func (c *Client) CheckGroupVisibility(ctx context.Context) error {
	ctx, cancel := c.statusStep(ctx)
	defer cancel()
	source, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return err
	}
	var brokers []kmsg.Requestor
	for id := range s.brokers {
		brokers = append(brokers, c.promptBroker(id))
	}
	if visibility.HidesGroups(ctx, source, brokers) {
		return errors.New("only the groups that this user may describe are included, not all: that needs Describe on the cluster")
	}
	return nil
}

// checkTransactionVisibility returns an error if a list of all transactional IDs may lack some.
func (c *Client) checkTransactionVisibility(ctx context.Context) error {
	source, _, err := c.responsiveBroker(ctx)
	if err == nil {
		err = requireAllTransactionalIDs(ctx, source)
	}
	if Denied(err) {
		return fmt.Errorf("only the transactional IDs that this user may describe are included, not all: %w", err)
	}
	return err
}

// fencedBrokers returns the registered brokers that Metadata leaves out. Kafka lists them since version 4.0.
func (c *Client) fencedBrokers(ctx context.Context) (ids []int32, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		if b.IsFenced {
			ids = append(ids, b.NodeID)
		}
	}
	return ids, responseError(resp.ErrorCode, resp.ErrorMessage)
}
