package rpc

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// InquireTransactions returns another broker's status of each transaction of q. The request is a WriteTxnMarkers without
// markers, so Apache Kafka and earlier releases do nothing. Their statuses are txn.Unknowable.
func (p *Peers) InquireTransactions(ctx context.Context, broker int32, q *txn.Inquiry) ([]txn.Status, error) {
	value, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.UnknownTags.Set(extension.InquiryTag, value)
	resp, err := p.Request(ctx, broker, req, 2)
	if err != nil {
		return nil, err
	}
	return statusesOf(q, resp.(*kmsg.WriteTxnMarkersResponse))
}

func statusesOf(q *txn.Inquiry, resp *kmsg.WriteTxnMarkersResponse) (statuses []txn.Status, _ error) {
	value, found := extension.Find(&resp.UnknownTags, extension.InquiryTag)
	if !found {
		return q.All(txn.Unknowable), nil
	}
	if json.Unmarshal(value, &statuses) != nil || len(statuses) != len(q.Transactions) {
		return nil, errUnexpectedResponse
	}
	return statuses, nil
}
