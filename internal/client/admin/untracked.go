package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// UntrackedProducers returns those of the producer IDs that belong to no transactional ID.
//
// ListTransactions silently leaves out the IDs that the user may not describe, and those whose coordinator is offline or
// has failed to load. UntrackedProducers fails unless it can rule that out.
func (c *Client) UntrackedProducers(ctx context.Context, ids []int64) ([]int64, error) {
	brokers, err := c.onlineBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, cmp.Or[error](err, kerr.BrokerNotAvailable)
	}
	if err := requireAllTransactionalIDs(ctx, c.kafka.Broker(int(brokers[0]))); err != nil {
		return nil, err
	}
	before, err := c.transactionCoordinators(ctx, brokers)
	if err != nil {
		return nil, err
	}
	tracked := map[int64]bool{}
	for _, id := range brokers {
		req := kmsg.NewPtrListTransactionsRequest()
		req.ProducerIDFilters = ids
		resp, err := req.RequestWith(ctx, c.kafka.Broker(int(id)))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot list the transactions of broker %d: %w", id, err)
		}
		for _, x := range resp.TransactionStates {
			tracked[x.ProducerID] = true
		}
	}
	after, err := c.transactionCoordinators(ctx, brokers)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(before.nodes, after.nodes) || !maps.Equal(before.epochs, after.epochs) {
		return nil, errors.New("a transaction coordinator moved during the check: try again")
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return tracked[id] }), nil
}

// UnlistedTransactions returns an error if partitions of the transaction state topic have no leader, so that a list of
// all transactional IDs is incomplete.
func (c *Client) UnlistedTransactions(ctx context.Context) error {
	_, err := c.coordinatorEpochs(ctx)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil
	}
	return err
}

// coordinatorEpochs returns the leader epoch of each partition of the transaction state topic, and none if the topic does
// not exist. It fails if a partition has no leader.
func (c *Client) coordinatorEpochs(ctx context.Context) (map[int32]int32, error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic.TransactionState)}}} // not kadm, which caches metadata
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	epochs := map[int32]int32{}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && err != kerr.UnknownTopicOrPartition {
			return nil, fmt.Errorf("%s: %w", topic.TransactionState, err)
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return nil, fmt.Errorf("%s-%d has no leader, so its transactions cannot be listed", topic.TransactionState, p.Partition)
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}
	return epochs, nil
}

// hiddenCoordinatorsMax is the number of partitions that the transaction state topic is assumed not to exceed if the user
// may not describe it. The default is 50.
const hiddenCoordinatorsMax = 1000

// A coordinatorTable says which brokers serve the partitions of the transaction state topic.
type coordinatorTable struct {
	nodes  []int32         // the coordinator of each of the coordinatorProbes
	epochs map[int32]int32 // by partition; nil if the user may not describe the topic
}

// transactionCoordinators fails unless one of the brokers has loaded each partition of the transaction state topic. The
// metadata cannot show that, so it describes an ID of each partition. It sends the IDs to all brokers, because
// FindCoordinator would create the topic.
func (c *Client) transactionCoordinators(ctx context.Context, brokers []int32) (t coordinatorTable, err error) {
	t.epochs, err = c.coordinatorEpochs(ctx)
	count, hint := len(t.epochs), ""
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		count, hint = hiddenCoordinatorsMax, ", or that topic does not exist; the permission Describe on it would tell"
	} else if err != nil || count == 0 {
		return t, err
	}
	probes := coordinatorProbes(count)
	served := make(map[string]int32, count)
	for _, id := range brokers {
		resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: probes}).RequestWith(ctx, c.kafka.Broker(int(id)))
		if err != nil {
			return t, fmt.Errorf("cannot describe the transactions of broker %d: %w", id, err)
		}
		for _, x := range resp.TransactionStates {
			switch err := kerr.ErrorForCode(x.ErrorCode); err {
			case nil, kerr.TransactionalIDNotFound:
				served[x.TransactionalID] = id
			case kerr.NotCoordinator, kerr.CoordinatorNotAvailable:
			default:
				return t, fmt.Errorf("the transaction coordinator on broker %d: %w", id, err)
			}
		}
	}
	for _, probe := range probes {
		id, ok := served[probe]
		if !ok {
			return t, fmt.Errorf("no broker has loaded one of the partitions of %s%s", topic.TransactionState, hint)
		}
		t.nodes = append(t.nodes, id)
	}
	return t, nil
}

// coordinatorProbes returns IDs that cover all partitions of a transaction state topic with at most count partitions.
// They end in a number in base 31, so their values of Java's String.hashCode are consecutive.
func coordinatorProbes(count int) []string {
	const base = 31
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprintf("%s-%c%c%c", visibility.ProbeName, 'A'+i/base/base, 'A'+i/base%base, 'A'+i%base)
	}
	return ids
}

// requireAllTransactionalIDs returns an error unless the user may describe all transactional IDs. Any broker can
// tell, because brokers authorize the request before they check that they are the coordinator.
func requireAllTransactionalIDs(ctx context.Context, broker kmsg.Requestor) error {
	probes, complete, err := visibility.Probes(ctx, broker, kmsg.ACLResourceTypeTransactionalId)
	if err != nil {
		return err
	}
	for ids := range slices.Chunk(probes, describedIDsMax) {
		resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}).RequestWith(ctx, broker)
		if err != nil {
			return err
		}
		for _, state := range resp.TransactionStates {
			if state.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code {
				return withMessage(kerr.TransactionalIDAuthorizationFailed, "that needs the permission Describe on all transactional IDs")
			}
		}
	}
	if !complete {
		return withMessage(kerr.ClusterAuthorizationFailed, "that needs the permission Describe on the cluster, because an ACL may hide particular transactional IDs")
	}
	return nil
}
