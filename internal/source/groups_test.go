package source

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestPartialListingOfGroupsIsAnError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.handle = func(_ kmsg.Request, resp kmsg.Response) wire.Message {
			if r, ok := resp.(*kmsg.ListGroupsResponse); ok {
				r.Groups = []kmsg.ListGroupsResponseGroup{{Group: "g"}}
				if m.requests[len(m.requests)-1].host == "b2" {
					r.Groups, r.ErrorCode = nil, kerr.CoordinatorLoadInProgress.Code
				}
			}
			return resp
		}
		list, err := m.connect(m.options(nil)).ListGroups(t.Context())
		if fmt.Sprint(list) != "[{g 1 false false false}]" || !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			t.Errorf("got %v and %v, want the group of broker 1 and the error of broker 2", list, err)
		}
	})
}

// Kafka 2.1 looks up and fetches one group in a request. The group "moved" has left broker 1 since the listing.
func TestGroupOffsetsOfOldSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		m.versions[kmsg.OffsetFetch], m.versions[kmsg.FindCoordinator] = 5, 2
		m.handle = func(req kmsg.Request, resp kmsg.Response) wire.Message {
			switch r := resp.(type) {
			case *kmsg.FindCoordinatorResponse:
				r.NodeID = 2
			case *kmsg.OffsetFetchResponse:
				switch id := req.(*kmsg.OffsetFetchRequest).Group; {
				case id == "denied":
					r.ErrorCode = kerr.GroupAuthorizationFailed.Code
				case id != "a" && m.requests[len(m.requests)-1].host == "b1":
					r.ErrorCode = kerr.NotCoordinator.Code
				default:
					partitions := []kmsg.OffsetFetchResponseTopicPartition{{Offset: -1}, {Partition: 1, Offset: int64(len(id)), Metadata: &id}}
					r.Topics = []kmsg.OffsetFetchResponseTopic{{Topic: "t", Partitions: partitions}, {Topic: "other", Partitions: partitions}}
				}
			}
			return resp
		}
		groups := []Group{{ID: "a", Coordinator: 1}, {ID: "moved", Coordinator: 1}, {ID: "unlisted", Coordinator: AnyBroker}, {ID: "denied", Coordinator: AnyBroker}}
		got := m.connect(m.options(nil)).GroupOffsets(t.Context(), groups, func(topic string) bool { return topic == "t" })
		const want = "[{[{{t 1} 1 a}] <nil> []} {[{{t 1} 5 moved}] <nil> []} {[{{t 1} 8 unlisted}] <nil> []}]"
		if fmt.Sprint(got[:3]) != want || !errors.Is(got[3].Err, ErrDenied) {
			t.Errorf("got %v, want %v and a denial", got, want)
		}
	})
}
