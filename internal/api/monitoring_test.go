package api

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/vfs"
)

// A monitoringRequest is a request that exporters, consoles and consumers repeat all day.
type monitoringRequest struct {
	name    string
	version int16
	req     kmsg.Request
}

// monitoredTopics creates topics whose names start with prefix.
func monitoredTopics(n *node, prefix string, topics, partitions int) (list []*metadata.Topic) {
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 20_000}
	for i := range topics {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint(prefix, "-", i), NumPartitions: int32(partitions), ReplicationFactor: 1})
	}
	for _, t := range call[*kmsg.CreateTopicsResponse](n.client(), 7, create).Topics {
		list = append(list, n.Metadata().Topic(t.Topic))
	}
	return list
}

// monitoringRequests returns requests for all partitions of topics, and checks that they succeed. The partitions are shuffled, because
// most clients take them from a hash map.
func monitoringRequests(n *node, group string, topics []*metadata.Topic) []monitoringRequest {
	latest, earliest := &kmsg.ListOffsetsRequest{ReplicaID: -1}, &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: 1}
	commit := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, RetentionTimeMillis: -1}
	all := &kmsg.OffsetFetchRequest{Group: group, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	listed := &kmsg.OffsetFetchRequest{Group: group, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}, RequireStable: true}
	meta, epochs, dirs := new(kmsg.MetadataRequest), &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}, new(kmsg.DescribeLogDirsRequest)
	describe := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}
	for _, t := range topics {
		numbers := mapList(rand.New(rand.NewPCG(1, 1)).Perm(len(t.Partitions)), func(i int) int32 { return int32(i) })
		at := func(timestamp int64) kmsg.ListOffsetsRequestTopic {
			return kmsg.ListOffsetsRequestTopic{Topic: t.Name, Partitions: mapList(numbers, func(p int32) kmsg.ListOffsetsRequestTopicPartition {
				return kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: timestamp}
			})}
		}
		latest.Topics, earliest.Topics = append(latest.Topics, at(commitlog.Latest)), append(earliest.Topics, at(commitlog.Earliest))
		commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: t.Name, TopicID: t.ID,
			Partitions: mapList(numbers, func(p int32) kmsg.OffsetCommitRequestTopicPartition {
				return kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 1, Metadata: new("")}
			})})
		epochs.Topics = append(epochs.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: t.Name,
			Partitions: mapList(numbers, func(p int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
				return kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1}
			})})
		listed.Topics = append(listed.Topics, kmsg.OffsetFetchRequestTopic{Topic: t.Name, Partitions: numbers})
		listed.Groups[0].Topics = append(listed.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Name, TopicID: t.ID, Partitions: numbers})
		meta.Topics = append(meta.Topics, kmsg.MetadataRequestTopic{Topic: &t.Name})
		dirs.Topics = append(dirs.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Name, Partitions: numbers})
		describe.Topics = append(describe.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: t.Name})
	}
	list := []monitoringRequest{
		{"latest", 1, latest}, {"latest", 11, latest}, {"earliest", 11, earliest},
		{"commit", 2, commit}, {"commit", 10, commit},
		{"committed", 5, all}, {"committed", 10, all}, {"committed-listed", 1, listed}, {"committed-listed", 10, listed},
		{"metadata", 0, meta}, {"metadata", 13, meta},
		{"epochs", 4, epochs}, {"logdirs", 4, dirs}, {"describe", 0, describe},
	}
	c := n.client()
	for _, m := range list {
		if outline := apitest.Outline(call[kmsg.Response](c, m.version, m.req)); strings.Contains(outline, "ErrorCode") || !strings.Contains(outline, "Partitions") {
			n.t.Fatalf("%s version %d: got %.200s, want partitions without errors", m.name, m.version, outline)
		}
	}
	return list
}

// withACLs returns a server of the same broker that checks ACLs.
func withACLs(n *node) *node {
	d := n.Deps
	d.Authorizer = newAuthorizer(allowAnyone(acl.Read, acl.Topic, "*"), allowAnyone(acl.Read, acl.Group, "*"), allowAnyone(acl.Describe, acl.Cluster, acl.ClusterName))
	return &node{New(d), n.RunningBroker, n.t}
}

// Monitoring requests allocate nothing for a partition once they are decoded, and little for a topic.
func TestMonitoringAllocations(t *testing.T) {
	if race.Enabled {
		t.Skip("the race detector changes what is allocated")
	}
	const count = 100
	n, _ := nodeWithOffsets(t, 1)
	one := monitoringRequests(n, "one", monitoredTopics(n, "one", 1, 1))
	wide := monitoringRequests(n, "wide", monitoredTopics(n, "wide", 1, count))
	many := monitoringRequests(n, "many", monitoredTopics(n, "many", count, 1))
	for _, n := range []*node{n, withACLs(n)} {
		for i, m := range one {
			base := allocations(t, n, m.version, m.req)
			perPartition := (allocations(t, n, m.version, wide[i].req) - base) / count
			perTopic := (allocations(t, n, m.version, many[i].req) - base) / count
			if m.name == "commit" {
				perPartition-- // kmsg's pointer to the metadata
			}
			if perPartition > 0.1 || perTopic > 3.5 { // kmsg's structs need a name and two lists of partitions
				t.Errorf("%s version %d: got %.2f allocations per partition and %.2f per topic, want 0 and at most 3", m.name, m.version, perPartition, perTopic)
			}
		}
	}
}

// A request for one partition needs no more memory on a broker with many.
func TestSmallRequestsOnLargeBroker(t *testing.T) {
	n, _ := nodeWithOffsets(t, 500)
	for _, m := range monitoringRequests(n, "one", monitoredTopics(n, "one", 1, 1)) {
		m.req.SetVersion(m.version)
		least := int64(math.MaxInt64) // the broker's background work counts too
		for try := 0; try < 1000 && least > 12<<10; try++ {
			_, allocated, err := handleMeasured(t.Context(), n.Server, m.req)
			if err != nil {
				t.Fatal(err)
			}
			least = min(least, allocated)
		}
		if least > 12<<10 {
			t.Errorf("%s version %d: allocated %d bytes, want at most 12 KiB", m.name, m.version, least)
		}
	}
}

func BenchmarkMonitoring(b *testing.B) {
	n, _ := nodeWithOffsetsIn(b, vfs.OS, b.TempDir(), 1)
	for _, size := range [][2]int{{1, 5000}, {1000, 3}, {1, 500}, {1, 5}} {
		name := fmt.Sprint(size[0], "x", size[1])
		for _, m := range monitoringRequests(n, name, monitoredTopics(n, name, size[0], size[1])) {
			b.Run(fmt.Sprintf("%s/%s-v%d", name, m.name, m.version), func(b *testing.B) { benchmarkHandle(b, n, m.version, m.req) })
		}
	}
}
