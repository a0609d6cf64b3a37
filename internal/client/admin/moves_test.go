package admin

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func TestMoveObstacle(t *testing.T) {
	move := RunningMove{Partition: topic.Partition{Topic: "t"}, From: []int32{1}, To: []int32{2}}
	f := func(online map[int32]*brokerMoves, want string) {
		t.Helper()
		if got := moveObstacle(online, move, 2); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	withLogIn := func(paths ...string) map[int32]*brokerMoves {
		l := dirListing{dirs: []LogDir{{Path: "/a", Status: DirOnline}, {Path: "/b", Status: DirFull, Reason: "/b is full"}}}
		for _, path := range paths {
			l.replicas = append(l.replicas, Replica{Partition: move.Partition, Path: path})
		}
		return map[int32]*brokerMoves{1: {}, 2: {listing: l}}
	}
	f(map[int32]*brokerMoves{1: {}, 2: {}}, "")
	f(map[int32]*brokerMoves{1: {}}, "broker 2 is offline")
	f(map[int32]*brokerMoves{1: {}, 2: {silent: true, err: context.DeadlineExceeded}}, "broker 2 does not respond")
	f(map[int32]*brokerMoves{2: {}}, "all brokers that have the partition are offline")
	f(withLogIn("/a"), "")
	f(withLogIn("/b"), "broker 2: /b is full")
	f(withLogIn(), "broker 2: /b is full")
}

func TestReplicationFactorDuringAMove(t *testing.T) {
	moved := &kmsg.MetadataResponseTopic{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{2, 1}}}}
	running := runningMoves{{Topic: "t"}: {Replicas: []int32{2, 1}, AddingReplicas: []int32{2}, RemovingReplicas: []int32{1}}}
	if got := running.replicationFactor(moved); got != 1 {
		t.Errorf("got %d, want 1", got)
	}
}
