package rpc

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/extension"
)

func TestInquiryResponses(t *testing.T) {
	q := &txn.Inquiry{Transactions: make([]txn.OpenTransaction, 2)}
	f := func(value string, want ...txn.Status) {
		t.Helper()
		resp := kmsg.NewPtrWriteTxnMarkersResponse()
		if value != "" {
			resp.UnknownTags.Set(extension.InquiryTag, []byte(value))
		}
		if got, err := statusesOf(q, resp); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q: got %v and error %v, want %v", value, got, err, want)
		}
	}
	f("", txn.Unknowable, txn.Unknowable) // from Apache Kafka or an earlier release
	f("[0,4]", txn.NotFound, txn.Tracked)
	f("[2,3]", txn.Unavailable, txn.Abandoned)
	f("[0]")
	f("[0,")
}
