package api

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/oversized"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/vfs"
)

// nodeWithOffsets starts a broker with the topic "t" and the group "g", which has an offset for each of its partitions.
func nodeWithOffsets(t *testing.T, partitions int32, settings ...string) (*node, oversized.Target) {
	t.Helper()
	return nodeWithOffsetsIn(t, vfs.NewMem(), "data", partitions, settings...)
}

func nodeWithOffsetsIn(t testing.TB, fsys vfs.FS, dir string, partitions int32, settings ...string) (*node, oversized.Target) {
	t.Helper()
	b := StartBroker(t, fsys, append(settings, "log.dirs="+dir, "auto.create.topics.enable=false",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")...)
	n := &node{b.API, b, t}
	c := n.client()
	created := call[*kmsg.CreateTopicsResponse](c, 7, &kmsg.CreateTopicsRequest{
		TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: partitions, ReplicationFactor: 1}},
	}).Topics[0]
	commit := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}}
	for i := range partitions {
		p := kmsg.OffsetCommitRequestTopicPartition{Partition: i, Offset: 1, Metadata: new(strings.Repeat("m", 100))}
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, p)
	}
	for { // until the coordinator is loaded; the connection has a deadline
		call[*kmsg.FindCoordinatorResponse](c, 1, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		if call[*kmsg.OffsetCommitResponse](c, 8, commit).Topics[0].Partitions[0].ErrorCode == 0 {
			return n, oversized.Target{Topic: "t", TopicID: created.TopicID, Group: "g"}
		}
	}
}

// handleMeasured handles a request, and returns the server's estimate of its own cost and the bytes that were actually
// allocated.
func handleMeasured(ctx context.Context, s *Server, req kmsg.Request) (estimate, allocated int64, err error) {
	r := &Request{
		Caller: security.Caller{Principal: security.Anonymous}, Key: req.Key(), Version: req.GetVersion(), Listener: testListener, Body: req.AppendTo(nil),
	}
	if r.Key == apiVersionsKey {
		r.Conn = new(wire.Conn) // it records the client's software
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err = s.Handle(ctx, r, new(wire.Response))
	runtime.ReadMemStats(&after)
	return r.Cost, int64(after.TotalAlloc - before.TotalAlloc), err
}

// awaitIdle waits until the broker has finished its background work, because Go counts allocations only for the whole process.
func awaitIdle(t *testing.T) {
	t.Helper()
	var before, after runtime.MemStats
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		runtime.ReadMemStats(&before)
		time.Sleep(200 * time.Millisecond)
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc < 32<<10 {
			return
		}
	}
	t.Fatal("the broker keeps allocating memory although it gets no requests")
}

// No oversized request allocates more than the server's estimate, plus the cost of describing the broker's state once.
// The factor allows for garbage, such as slices that were outgrown.
func TestMemoryPerRequest(t *testing.T) {
	if race.Enabled {
		t.Skip("the race detector changes what is allocated")
	}
	const entries, length, garbageFactor, existing = 1000, 10_000, 4, 1 << 20
	n, target := nodeWithOffsets(t, 200, "group.initial.rebalance.delay.ms=0", "transaction.state.log.replication.factor=1")
	check := func(req kmsg.Request) error {
		estimate, allocated, err := handleMeasured(t.Context(), n.Server, req)
		if isLimit(err) {
			estimate = 0
		}
		if allocated > garbageFactor*estimate+existing {
			return fmt.Errorf("allocated %d KiB, estimated %d KiB", allocated>>10, estimate>>10)
		}
		return nil
	}
	for _, a := range brokerSpecs() {
		for _, version := range []int16{a.min, a.max} {
			for _, shape := range oversized.Shapes(a.key.Int16(), version) {
				if shape.Fill == oversized.Extreme && a.key == kmsg.Fetch || version < a.max && shape.Long != "" {
					continue // the first would wait for weeks, and the others are like those of the latest version
				}
				req := shape.Build(target, entries, length)
				if check(req) != nil { // this or an earlier request may have created state, such as a coordinator's topic
					awaitIdle(t)
					if err := check(req); err != nil {
						t.Errorf("%v: %v", shape, err)
					}
				}
			}
		}
	}
}

func isLimit(err error) bool {
	_, ok := errors.AsType[*wire.LimitError](err)
	return ok
}

// A request whose cost is out of proportion is rejected before anything is decoded.
func TestCostOutOfProportion(t *testing.T) {
	n, target := nodeWithOffsets(t, 1)
	controllers := NewForControllers(n.Deps)
	const many = 300_000
	topics := oversized.Shape{Key: int16(kmsg.DeleteTopics), Version: 4, Fill: oversized.Empty, Many: ".TopicNames"}.Build(target, many, 0)
	f := func(s *Server, req kmsg.Request) {
		t.Helper()
		if _, allocated, err := handleMeasured(t.Context(), s, req); !isLimit(err) || allocated > 2<<20 {
			t.Errorf("%T: %v after %d KiB, want a LimitError at once", req, err, allocated>>10)
		}
	}
	f(n.Server, topics)
	f(n.Server, oversized.Shape{Key: int16(kmsg.Produce), Version: 9, Fill: oversized.Empty, Many: ".Topics.Partitions"}.Build(target, many, 0))
	f(n.Server, oversized.Shape{Key: int16(kmsg.Fetch), Version: 12, Fill: oversized.Distinct, Many: ".Topics.Partitions", Long: ".Topics.Topic"}.Build(target, 5000, 30_000))
	f(n.Server, &kmsg.ListTransactionsRequest{Version: 2, TransactionalIDPattern: new(strings.Repeat(`\pL`, 10_000))})
	f(controllers, &kmsg.EnvelopeRequest{
		RequestData:      wire.AppendRequest(nil, &Request{Key: topics.Key(), Version: 4, Body: topics.AppendTo(nil)}),
		RequestPrincipal: []byte(anonymousPrincipal),
	})
}

func TestLongRequestInProportionIsServed(t *testing.T) {
	n, _ := nodeWithOffsets(t, 1)
	req := kmsg.NewPtrMetadataRequest()
	for i := range 20_000 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprintf("%0220d", i))})
	}
	if got := len(call[*kmsg.MetadataResponse](n.client(), 5, req).Topics); got != len(req.Topics) {
		t.Errorf("got %d topics, want %d", got, len(req.Topics))
	}
}

// gregor.request.max.memory.bytes limits both the request's own cost and the size of the response.
func TestRequestMemoryIsConfigurable(t *testing.T) {
	n, target := nodeWithOffsets(t, 100, "gregor.request.max.memory.bytes=200000")
	f := func(req kmsg.Request, wantLimit bool) {
		t.Helper()
		if _, _, err := handleMeasured(t.Context(), n.Server, req); isLimit(err) != wantLimit {
			t.Errorf("%T: got %v, want a LimitError: %v", req, err, wantLimit)
		}
	}
	keys := oversized.Shape{Key: int16(kmsg.FindCoordinator), Version: 4, Fill: oversized.Distinct, Many: ".CoordinatorKeys"}
	f(keys.Build(target, 100, 0), false)
	f(keys.Build(target, 500, 0), true)
	all := &kmsg.OffsetFetchRequest{Version: 2, Group: "g"}
	f(all, false)
	n.setMemory(10_000, 0)
	f(all, true)
}

func TestIsReplication(t *testing.T) {
	s := imageServer(t, "node.id=1", testBroker(testNode, false, testListener), testBroker(2, false, testListener))
	for _, version := range []int16{12, 17} {
		for id, want := range map[int32]bool{-1: false, testNode: false, 2: true, 3: false} {
			req := fetchRequest(0, 0)
			req.Version, req.ReplicaID, req.ReplicaState.ID = version, id, id
			r := &Request{Key: req.Key(), Version: version, Body: req.AppendTo(nil)}
			f := &fetchWork{s: s, version: version, flexible: true, output: fetchOutput{r: r}}
			f.follower.ID = -1
			if version < 15 { // the state that read has reached when it first reserves memory
				f.follower.ID = id
			}
			if got := f.isReplication(); got != want {
				t.Errorf("version %d, replica %d: got %v", version, id, got)
			}
		}
	}
}

// Members with large metadata share a limit, and those that leave make room for others.
func TestLargeMembersShareALimit(t *testing.T) {
	n, _ := nodeWithOffsets(t, 1, "gregor.request.max.memory.bytes=9000000", "group.initial.rebalance.delay.ms=0")
	join := func(group string) (member string, admitted bool) {
		c, req := n.client(), newJoin(group, "")
		req.Protocols[0].Metadata = make([]byte, 1_000_000)
		c.send(3, req)
		resp, ok := c.receive(req)
		if !ok {
			return "", false
		}
		return resp.(*kmsg.JoinGroupResponse).MemberID, true
	}
	first, _ := join("a")
	for group, want := range []bool{true, true, false} {
		if _, admitted := join(fmt.Sprint(group)); admitted != want {
			t.Fatalf("group %d: admitted: %v, want %v", group, admitted, want)
		}
	}
	call[*kmsg.LeaveGroupResponse](n.client(), 1, &kmsg.LeaveGroupRequest{Group: "a", MemberID: first})
	if _, admitted := join("b"); !admitted {
		t.Error("there is no room after a member has left")
	}
}

func TestRepeatedNamesGetOneResult(t *testing.T) {
	n, target := nodeWithOffsets(t, 3)
	c := n.client()
	some := func(partitions ...int32) kmsg.OffsetFetchRequestGroup {
		return kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: partitions}}}
	}
	offsets := func(want []int32, groups ...kmsg.OffsetFetchRequestGroup) {
		t.Helper()
		var got []int32
		for _, g := range call[*kmsg.OffsetFetchResponse](c, 8, &kmsg.OffsetFetchRequest{Groups: groups}).Groups {
			for _, topic := range g.Topics {
				for _, p := range topic.Partitions {
					got = append(got, p.Partition)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got the offsets of %v, want %v", got, want)
		}
	}
	offsets([]int32{2, 0}, some(2, 2), some(0, 2))
	offsets([]int32{0, 1, 2}, some(1), kmsg.OffsetFetchRequestGroup{Group: "g"}, some(1))

	var keys []string
	resource := func(keys ...string) kmsg.DescribeConfigsRequestResource {
		return kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: keys}
	}
	configs := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource("segment.ms"), resource("retention.ms", "segment.ms")}}
	for _, r := range call[*kmsg.DescribeConfigsResponse](c, 4, configs).Resources {
		for _, e := range r.Configs {
			keys = append(keys, e.Name)
		}
	}
	if diff := cmp.Diff([]string{"retention.ms", "segment.ms"}, keys); diff != "" {
		t.Errorf("configs: -want +got\n%s", diff)
	}

	byID := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: target.TopicID, Topic: new("a")}, {TopicID: target.TopicID, Topic: new("b")}}}
	producers := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{1, 1}}}}
	for name, got := range map[string]int{
		"Metadata":            len(call[*kmsg.MetadataResponse](c, 12, byID).Topics),
		"DescribeGroups":      len(call[*kmsg.DescribeGroupsResponse](c, 5, &kmsg.DescribeGroupsRequest{Groups: []string{"g", "g"}}).Groups),
		"DescribeProducers":   len(call[*kmsg.DescribeProducersResponse](c, 0, producers).Topics[0].Partitions),
		"ListConfigResources": len(call[*kmsg.ListConfigResourcesResponse](c, 1, &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{4, 4}}).ConfigResources),
	} {
		if got != 1 {
			t.Errorf("%s: got %d results, want 1", name, got)
		}
	}
}
