package gregor_test

import (
	"fmt"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/vfs"
)

// twoDirs gives each node, on its own disk, the log directories /a and /b, and its metadata a third.
const twoDirs = threeVoters + " log.dirs=/a,/b metadata.log.dir=/m"

// dirsOf returns the directory of a node that has topic t, and the other one.
func (l *lab) dirsOf(node int) (has, other string) {
	if _, err := l.disks[node].Stat("/a/t-0"); err == nil {
		return "/a", "/b"
	}
	return "/b", "/a"
}

func TestFollowerMovesBetweenDirectories(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start(twoDirs+" min.insync.replicas=3", 1, 2, 3)
		l.create(1, 2, 3)
		for range 3 {
			_, to := l.dirsOf(2)
			moved := ask[*kmsg.AlterReplicaLogDirsResponse](l, 2, 9092, 2, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Dir: to, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}},
			}}})
			l.wantCode("the move", moved.Topics[0].Partitions[0].ErrorCode, nil)
			l.await("the move", func() bool {
				l.wantCode("acks=all", l.produce(1), nil)
				has, _ := l.dirsOf(2)
				return has == to
			})
		}
		l.wantCode("acks=all", l.produce(1), nil)
		time.Sleep(5 * time.Second)
		l.want("the follower has all", reflect.DeepEqual(l.read(2, t0), l.read(1, t0)), true)

		// The controller knows where it is now.
		has, _ := l.dirsOf(2)
		l.failDir(2, has)
		l.want("offline when that directory has failed", l.topic(1, "t").Partitions[0].OfflineReplicas, "[2]")
	})
}

// failDir lets all fail that a node does in a directory, and gives it the time to notice.
func (l *lab) failDir(node int, dir string) {
	l.disks[node].SetHook(func(op vfs.Op) error {
		if strings.HasPrefix(op.Name, dir) {
			return syscall.EIO
		}
		return nil
	})
	l.produce(1)
	time.Sleep(2 * time.Minute)
}

func TestLeaderLosesADirectory(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start(twoDirs, 1, 2, 3)
		l.create(1, 2, 3)
		has, _ := l.dirsOf(1)
		l.failDir(1, has)
		p := l.topic(3, "t").Partitions[0]
		l.want("leader, in sync, offline", fmt.Sprint(p.Leader, p.ISR, p.OfflineReplicas), "2 [2 3] [1]")
		l.wantCode("acks=all", l.produce(2), nil)
		l.want("brokers that serve", len(ask[*kmsg.MetadataResponse](l, 1, 9092, 12, &kmsg.MetadataRequest{}).Brokers), 3)
	})
}

// createSpread makes a topic whose replicas the controller places.
func (l *lab) createSpread(name string, partitions int32, replicas int16) int16 {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}}}
	defer time.Sleep(time.Second)
	return ask[*kmsg.CreateTopicsResponse](l, 1, 9092, 7, req).Topics[0].ErrorCode
}

func TestCordonedDirectories(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start(twoDirs, 1, 2, 3)
		cordon := func(node int, dirs string) {
			resp := ask[*kmsg.IncrementalAlterConfigsResponse](l, node, 9092, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(node),
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cordoned.log.dirs", Value: &dirs}},
			}}})
			l.wantCode("cordoned.log.dirs", resp.Resources[0].ErrorCode, nil)
			time.Sleep(5 * time.Second)
		}
		replicasIn := func(node int, dir string) (n int) {
			for p := range 6 {
				if _, err := l.disks[node].Stat(fmt.Sprintf("%s/t-%d", dir, p)); err == nil {
					n++
				}
			}
			return n
		}
		cordon(2, "/a")
		cordon(3, "*")
		l.wantCode("creation", l.createSpread("t", 6, 2), nil)
		l.want("replicas of node 2", fmt.Sprint(replicasIn(2, "/a"), replicasIn(2, "/b")), "0 6")
		l.want("of node 3", replicasIn(3, "/a")+replicasIn(3, "/b"), 0)
		cordon(3, "")
		l.wantCode("three replicas", l.createSpread("u", 1, 3), nil)
	})
}

func TestConsumerIsSentToItsRack(t *testing.T) {
	inLab(t, func(l *lab) {
		const file = threeVoters + " replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector broker.rack="
		l.start(file+"here", 1, 2)
		l.start(file+"there", 3)
		l.create(1, 2, 3)
		f := func(node int, rack string, want string) {
			l.Helper()
			req := fetchOf(t0, 0)
			req.Rack = rack
			p := ask[*kmsg.FetchResponse](l, node, 9092, 12, req).Topics[0].Partitions[0]
			l.want(fmt.Sprintf("replica and records for rack %q at node %d", rack, node), fmt.Sprint(p.PreferredReadReplica, len(p.RecordBatches) > 0), want)
		}
		f(1, "there", "3 false")
		f(3, "there", "-1 true")
		f(1, "here", "-1 true")
		f(1, "nowhere", "-1 true")
	})
}

func TestSeveralFetchers(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start(threeVoters+" num.replica.fetchers=2 gregor.http.listener=0.0.0.0:80", 1, 2, 3)
		l.wantCode("creation", l.createSpread("t", 24, 3), nil)
		time.Sleep(time.Minute)
		const sessions = "kafka_server_fetchsessioncache_numincrementalfetchsessions"
		l.want("sessions of two followers", l.metric(1, sessions), 4)
		for _, p := range l.topic(1, "t").Partitions {
			l.wantCode("acks=all", l.produceTo(int(p.Leader), p.Partition), nil)
			l.want("in sync", len(p.ISR), 3)
		}
	})
}

func TestTroubleIsInTheMetrics(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start(threeVoters+" gregor.http.listener=0.0.0.0:80", 1, 2, 3)
		before := l.quorum(1)
		lost := int(before.LeaderID)
		left := lost%3 + 1
		l.create(int32(left), int32(lost))
		l.wantCode("creation", l.createSpread("alone", 3, 1), nil)
		const (
			under   = "kafka_server_replicamanager_underreplicatedpartitions"
			offline = "kafka_controller_kafkacontroller_offlinepartitionscount"
		)
		l.want("under-replicated and offline", fmt.Sprint(l.metric(left, under), l.metric(left, offline)), "0 0")
		l.crash(lost)
		time.Sleep(30 * time.Second)
		q := l.quorum(left)
		for sample, want := range map[string]any{
			under: 1, offline: 1, "kafka_controller_kafkacontroller_fencedbrokercount": 1,
			"kafka_server_raft_metrics_current_leader": q.LeaderID, "kafka_server_raft_metrics_current_epoch": q.LeaderEpoch,
			"kafka_server_raft_metrics_log_end_offset": q.HighWatermark,
		} {
			l.want(sample, l.metric(left, sample), want)
		}
		l.want("the active controller", l.metric(int(q.LeaderID), "kafka_controller_kafkacontroller_activecontrollercount"), 1)
		took := l.metric(int(q.LeaderID), "gregor_quorum_election_seconds")
		l.want("an election that took its time", q.LeaderEpoch > before.LeaderEpoch && took > 0 && took < 30, true)
	})
}

// What kafka-configs --bootstrap-controller --describe asks.
func TestControllerDescribesConfigs(t *testing.T) {
	inLab(t, func(l *lab) {
		l.start("controller.quorum.voters=1@n1:9093 process.roles=controller listeners=C://n1:9093 num.partitions=7", 1)
		r := ask[*kmsg.DescribeConfigsResponse](l, 1, 9093, 4, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{"num.partitions"},
		}}}).Resources[0]
		l.wantCode("DescribeConfigs", r.ErrorCode, nil)
		l.want("num.partitions", *r.Configs[0].Value, 7)
	})
}
