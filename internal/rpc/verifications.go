package rpc

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AddPartitionsVersion is the version of AddPartitionsToTxn that a partition leader sends to a transaction coordinator.
const AddPartitionsVersion = 5

type (
	verification       = kmsg.AddPartitionsToTxnRequestTransaction
	verificationResult = []kmsg.AddPartitionsToTxnResponseTransactionTopic
)

// AddPartitionsToTxn asks the transaction coordinator on another broker to add partitions to a transaction, or to verify
// that they are part of it (KIP-890). It returns the result for each partition. Concurrent calls share requests, so the
// caller must not change x afterwards. (Kafka class AddPartitionsToTxnManager.)
func (p *Peers) AddPartitionsToTxn(ctx context.Context, coordinator int32, x verification) (verificationResult, error) {
	result, err := p.verifications.do(ctx, coordinator, x)
	if err == nil && len(result) == 0 {
		err = errUnexpectedResponse
	}
	return result, err
}

// describeVerification is for distinct.
func describeVerification(x verification) (transactionalID string, partitions int) {
	for _, t := range x.Topics {
		partitions += len(t.Partitions)
	}
	return x.TransactionalID, partitions
}

// sendVerifications sends one request. Kafka's response has the transactions in any order.
func (p *Peers) sendVerifications(ctx context.Context, coordinator int32, calls []verification) ([]verificationResult, error) {
	resp, err := p.Request(ctx, coordinator, &kmsg.AddPartitionsToTxnRequest{Transactions: calls}, AddPartitionsVersion)
	if err != nil {
		return nil, err
	}
	byID := make(map[string]verificationResult, len(calls))
	for _, x := range resp.(*kmsg.AddPartitionsToTxnResponse).Transactions {
		byID[x.TransactionalID] = x.Topics
	}
	results := make([]verificationResult, len(calls))
	for i := range calls {
		results[i] = byID[calls[i].TransactionalID]
	}
	return results, nil
}
