package transactions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// withMessage returns the exception of an error code with a formatted message.
func withMessage(code int16, format string, args ...any) error {
	return tool.ErrorForCode(code, new(fmt.Sprintf(format, args...)))
}

// A filter selects transactions.
type filter struct {
	durationMs int64 // negative for any
	pattern    string
	producers  []int64
}

// A listing is a transaction in a ListTransactions response.
type listing struct {
	kmsg.ListTransactionsResponseTransactionState
	coordinator int32
}

// list requests the transactions of all brokers concurrently.
func (s session) list(ctx context.Context, f filter) ([]listing, error) {
	cluster, err := s.client.Cluster(ctx, false)
	if err != nil {
		return nil, err
	}
	brokers := tool.HashOrderSized(tool.NodeIDs(cluster), tool.IntHash, len(cluster.Brokers))
	lists, errs := make([][]listing, len(brokers)), make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { lists[i], errs[i] = s.listAt(ctx, id, f) })
	}
	requests.Wait()
	return slices.Concat(lists...), cmp.Or(errs...)
}

func (s session) listAt(ctx context.Context, broker int32, f filter) ([]listing, error) {
	call := s.client.Call("listTransactions").To(broker)
	return tool.Do(ctx, call, func(ctx context.Context) (list []listing, _ error) {
		req := &kmsg.ListTransactionsRequest{ProducerIDFilters: f.producers, DurationFilterMillis: f.durationMs}
		if f.pattern != "" {
			req.TransactionalIDPattern = &f.pattern
		}
		resp, err := req.RequestWith(ctx, call)
		switch {
		case err != nil:
			return nil, err
		case f.durationMs >= 0 && resp.Version < 1 || f.pattern != "" && resp.Version < 2:
			return nil, withMessage(kerr.UnsupportedVersion.Code, "Broker %d is too old to filter transactions by duration or by pattern", broker)
		case resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code:
			return nil, tool.Retry(tool.ErrorForCode(resp.ErrorCode, nil))
		case resp.ErrorCode == kerr.CoordinatorNotAvailable.Code:
			return nil, withMessage(resp.ErrorCode, "ListTransactions request sent to broker %d failed because the coordinator is shutting down", broker)
		}
		for _, state := range resp.TransactionStates {
			list = append(list, listing{state, broker})
		}
		return list, withMessage(resp.ErrorCode, "ListTransactions request sent to broker %d failed with an unexpected exception", broker)
	})
}

// atCoordinator calls attempt with the coordinator of a transactional ID, and retries while that moves or is busy.
// attempt returns the error code of its response, which atCoordinator returns if it is final.
func (s session) atCoordinator(ctx context.Context, name, id string, attempt func(context.Context, int32) (int16, error)) (int16, error) {
	const transactionKey = 1
	call := s.client.Call(name)
	return tool.Do(ctx, call, func(ctx context.Context) (int16, error) {
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: transactionKey, CoordinatorKeys: []string{id}}).RequestWith(ctx, call)
		if err != nil {
			return 0, err
		}
		code, node := found.ErrorCode, found.NodeID
		for _, c := range found.Coordinators {
			code, node = c.ErrorCode, c.NodeID
		}
		switch code {
		case 0:
			code, err = attempt(ctx, node)
		case kerr.TransactionalIDAuthorizationFailed.Code:
			return 0, withMessage(code, "FindCoordinator request for transactionalId `CoordinatorKey(idValue='%s', type=TRANSACTION)` failed due to authorization failure", id)
		}
		switch code {
		case kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code, kerr.ConcurrentTransactions.Code:
			return 0, tool.Retry(tool.ErrorForCode(code, nil))
		}
		return code, err
	})
}

// once sends a request to a broker without the retries of a call, so that the caller can look for another broker.
func (s session) once(broker int32) kmsg.Requestor { return s.client.Kafka.Broker(int(broker)) }

// A description is the state of a transactional ID.
type description struct {
	kmsg.DescribeTransactionsResponseTransactionState
	coordinator int32
}

func (d *description) partitions() (list []tool.Partition) {
	for _, t := range d.Topics {
		for _, p := range t.Partitions {
			list = append(list, tool.Partition{Topic: t.Topic, Number: p})
		}
	}
	return list
}

func (s session) describe(ctx context.Context, id string) (*description, error) {
	d := new(description)
	code, err := s.atCoordinator(ctx, "describeTransactions", id, func(ctx context.Context, coordinator int32) (int16, error) {
		resp, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}).RequestWith(ctx, s.once(coordinator))
		if err != nil || len(resp.TransactionStates) == 0 {
			return kerr.UnknownServerError.Code, err
		}
		*d = description{resp.TransactionStates[0], coordinator}
		return d.ErrorCode, nil
	})
	why := "due to unexpected error"
	switch code {
	case kerr.TransactionalIDAuthorizationFailed.Code:
		why = "due to authorization failure"
	case kerr.TransactionalIDNotFound.Code:
		why = "because the ID could not be found"
	}
	return d, cmp.Or(err, withMessage(code, "DescribeTransactions request for transactionalId `%s` failed %s", id, why))
}

// fence bumps the producer epoch of a transactional ID, which aborts its open transaction.
func (s session) fence(ctx context.Context, id string) error {
	code, err := s.atCoordinator(ctx, "fenceProducer", id, func(ctx context.Context, coordinator int32) (int16, error) {
		req := kmsg.NewPtrInitProducerIDRequest()
		req.TransactionalID, req.TransactionTimeoutMillis = &id, s.client.TimeoutMillis()
		resp, err := req.RequestWith(ctx, s.once(coordinator))
		if err != nil {
			return 0, err
		}
		return resp.ErrorCode, nil
	})
	why := "unexpected error"
	switch code {
	case kerr.TransactionalIDAuthorizationFailed.Code:
		why = "transactional ID authorization failure"
	case kerr.ClusterAuthorizationFailed.Code:
		why = "cluster authorization failure"
	}
	return cmp.Or(err, withMessage(code, "InitProducerId request for transactionalId `%s` failed due to %s", id, why))
}
