package api

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestListOffsetsEncodesLikeKmsg(t *testing.T) {
	n := startNode(t, vfs.NewMem(), "data")
	n.client().produce(9, 1, 0, logtest.Values(t, record.BuilderOptions{}, "a", "b"))
	d := n.Deps
	d.Authorizer = newAuthorizer(allowAnyone(acl.Describe, acl.Topic, "t"), allowAnyone(acl.Describe, acl.Topic, "none"))
	d.Service = func() Service {
		return Service{Doubt: "doubt", Obstacle: func(p *replica.Partition) string { return strings.Repeat("o", 200*int(p.ID().Partition)) }}
	}
	s := New(d)
	latest := func(name string, partitions ...int32) kmsg.ListOffsetsRequestTopic {
		return kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: mapList(partitions, func(p int32) kmsg.ListOffsetsRequestTopicPartition {
			return kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: commitlog.Latest, MaxNumOffsets: 1}
		})}
	}
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		latest("secret", 5), latest("t", 1, 0), latest("none", 0), latest("none"), latest("t", 2, 1),
	}}
	req.UnknownTags.Set(extension.ServiceTag, nil)

	type entry = kmsg.ListOffsetsResponseTopicPartition
	failed := func(p int32, why *kerr.Error) entry {
		e := kmsg.NewListOffsetsResponseTopicPartition()
		e.Partition, e.ErrorCode = p, why.Code
		return e
	}
	found := entry{Timestamp: -1, Offset: 2, OldStyleOffsets: []int64{2}, LeaderEpoch: n.Metadata().Topic("t").Partitions[0].LeaderEpoch}
	want := &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
		{Topic: "t", Partitions: []entry{failed(1, kerr.InvalidRequest), found, failed(2, kerr.NotLeaderForPartition)}},
		{Topic: "none", Partitions: []entry{failed(0, kerr.UnknownTopicOrPartition)}},
		{Topic: "secret", Partitions: []entry{failed(5, kerr.TopicAuthorizationFailed)}},
	}}
	want.UnknownTags.Set(extension.ServiceTag, []byte("doubt"))
	want.Topics[0].Partitions[0].UnknownTags.Set(extension.ServiceTag, bytes.Repeat([]byte("o"), 200))
	versions := s.apis[kmsg.ListOffsets].max + 1
	for version := range versions {
		req.Version, want.Version = version, version
		w := new(wire.Response)
		if err := s.Handle(t.Context(), requestBy("user", req), w); err != nil || !bytes.Equal(w.Buf, want.AppendTo(nil)) {
			t.Errorf("version %d: %v\n got %x\nwant %x", version, err, w.Buf, want.AppendTo(nil))
		}
	}
	if got := s.RequestStats()[0].Errors; len(got) != 4 || got["INVALID_REQUEST"] != int64(versions) {
		t.Errorf("got error counts %v, want four errors for each of %d requests", got, versions)
	}
}

func TestOffsetFetchEncodesLikeKmsg(t *testing.T) {
	s, _ := groupServer(t)
	a, long := s.apis[kmsg.OffsetFetch], strings.Repeat("m", 200)
	groups := []fetchedGroup{{
		id: "g", errorCode: 16,
		Topics: []group.TopicOffsets{{Topic: "t", ID: uuid.UUID{1}, Offsets: []group.PartitionOffset{
			{Partition: 2, LeaderEpoch: 3, Offset: 4, Metadata: long}, {Partition: 5, Err: group.ErrUnstableOffsetCommit},
		}}},
		failed: []unfetchedTopic{{&kmsg.OffsetFetchRequestGroupTopic{Topic: "u", TopicID: uuid.UUID{6}, Partitions: []int32{7}}, 29}},
	}, {id: "h"}}

	type entry = kmsg.OffsetFetchResponseGroupTopicPartition
	topics := []kmsg.OffsetFetchResponseGroupTopic{
		{Topic: "t", TopicID: uuid.UUID{1}, Partitions: []entry{
			{Partition: 2, LeaderEpoch: 3, Offset: 4, Metadata: &long}, {Partition: 5, Metadata: new(""), ErrorCode: kerr.UnstableOffsetCommit.Code},
		}},
		{Topic: "u", TopicID: uuid.UUID{6}, Partitions: []entry{{Partition: 7, LeaderEpoch: -1, Offset: -1, Metadata: new(""), ErrorCode: 29}}},
	}
	want := &kmsg.OffsetFetchResponse{ErrorCode: 16, Groups: []kmsg.OffsetFetchResponseGroup{{Group: "g", Topics: topics, ErrorCode: 16}, {Group: "h"}}}
	for _, topic := range topics {
		old := mapList(topic.Partitions, func(e entry) kmsg.OffsetFetchResponseTopicPartition { return kmsg.OffsetFetchResponseTopicPartition(e) })
		want.Topics = append(want.Topics, kmsg.OffsetFetchResponseTopic{Topic: topic.Topic, Partitions: old})
	}
	for want.Version = range a.max + 1 {
		e := offsetFetchEncoder{want.Version, want.IsFlexible(), a.stats}
		if got := e.appendResponse(nil, groups); !bytes.Equal(got, want.AppendTo(nil)) || len(got) > fetchedGroupsSize(groups) {
			t.Errorf("version %d, estimated at %d bytes:\n got %x\nwant %x", want.Version, fetchedGroupsSize(groups), got, want.AppendTo(nil))
		}
	}
}

func TestMayRepeat(t *testing.T) {
	type entry struct {
		name       string
		partitions []int
	}
	f := func(want bool, topics ...entry) {
		t.Helper()
		contents := func(e *entry) (string, uuid.UUID, []int) { return e.name, uuid.Zero, e.partitions }
		if got := mayRepeat(topics, contents, func(p *int) int32 { return int32(*p) }); got != want {
			t.Errorf("%d partitions: got %v, want %v", len(topics[0].partitions), got, want)
		}
	}
	for _, n := range []int{1, 2, 63, 64, 127, 128, 5000} {
		numbers := rand.Perm(n)
		f(false, entry{"a", numbers}, entry{"b", numbers})
		f(true, entry{"a", numbers}, entry{"a", nil})
		f(true, entry{"a", append(numbers, n/2)})
	}
}
