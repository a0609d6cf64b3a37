package clients

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestListOffsetsReportsEachPartition(t *testing.T) {
	f := &fixture{T: t}
	ok, moved, omitted := topic.Partition{Topic: "t"}, topic.Partition{Topic: "t", Partition: 1}, topic.Partition{Topic: "u"}
	for _, failure := range []error{nil, errors.New("one leader is down")} {
		send := func(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
			req := request.(*kmsg.ListOffsetsRequest)
			f.equal([]int{int(req.ReplicaID), int(req.IsolationLevel), len(req.Topics)}, []int{-2, 1, 2})
			return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{
				{Offset: 7}, {Partition: 1, ErrorCode: kerr.NotLeaderForPartition.Code},
			}}}}, failure
		}
		listed, err := admin.ListOffsets(t.Context(), send, admin.OffsetQuery{ReadCommitted: true, AnyReplica: true}, ok, omitted, moved)
		f.equal(errors.Is(err, failure), true)
		f.equal(listed.Offsets, map[topic.Partition]int64{ok: 7})
		f.fails(listed.Errors[moved], kerr.NotLeaderForPartition, "")
		if failure == nil {
			failure = admin.ErrNotListed
		}
		f.fails(listed.Errors[omitted], failure, "")
	}
}
