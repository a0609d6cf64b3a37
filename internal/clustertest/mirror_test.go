package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// This file tests what a mirror copies. mirrorfaults_test.go has accidents at the source, and mirrorpromote_test.go has promotions.

// transact writes values to partition 0 in one transaction. It leaves the transaction open if end is nil.
func (s *site) transact(id, name string, end *kgo.TransactionEndTry, values ...string) *kgo.Client {
	s.Helper()
	client := s.kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(3*time.Minute))
	s.Must(client.BeginTransaction())
	s.Must(writeWith(s.Context(), client, name, values...))
	if end != nil {
		s.Must(client.EndTransaction(s.Context(), *end))
		time.Sleep(time.Second)
	}
	return client
}

func (s *site) topicConfig(name, key string) string {
	s.Helper()
	return s.describeConfig(s.running(), 9092, kmsg.ConfigResourceTypeTopic, name, key)
}

func (s *site) setTopicConfig(name, key, value string) {
	s.Helper()
	s.wantCode(key, s.alterConfig(s.running(), 9092, kmsg.ConfigResourceTypeTopic, name, key, value), nil)
	time.Sleep(time.Second)
}

func (s *site) deleteBefore(name string, offset int64) (err error) {
	s.admin(func(a *kadm.Client) {
		var offsets kadm.Offsets
		offsets.AddOffset(name, 0, offset, -1)
		var deleted kadm.DeleteRecordsResponses
		deleted, err = a.DeleteRecords(s.Context(), offsets)
		err = errors.Join(err, deleted.Error())
	})
	return err
}

func TestMirrorCopiesExactly(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			withSites(t, nodes, nodes, func(source, target *site) {
				source.create("t", 3)
				// zstd's pooled decoders have channels, which cannot be shared between bubbles.
				for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()} {
					r := &kgo.Record{Topic: "t", Partition: int32(i % 3), Value: make([]byte, 1000)}
					source.Must(source.kafka(kgo.ProducerBatchCompression(codec)).ProduceSync(source.Context(), r, new(*r), new(*r)).FirstErr())
				}
				source.transact("a", "t", new(kgo.TryCommit), "committed")
				source.transact("b", "t", new(kgo.TryAbort), "aborted")
				source.Must(source.deleteBefore("t", 1)) // inside a batch
				plan := target.mirrorFrom(source, nil)
				target.want("plan", []any{len(plan.Topics), *plan.Topics[0].Records, plan.Problems, plan.Warnings}, "[1 15 [] []]")
				target.awaitCaughtUp()
				target.wantCopyOf(source, "t")

				open := source.transact("c", "t", nil, "open")
				source.Stop(source.nodes[0])
				source.Start(source.nodes[0])
				target.Node(target.nodes[0]).Kill()
				source.write("t", "later")
				target.Start(target.nodes[0])
				target.awaitCaughtUp()
				target.wantCopyOf(source, "t")
				source.Must(open.EndTransaction(source.Context(), kgo.TryCommit))
				target.awaitCaughtUp()
				target.wantCopyOf(source, "t")
				for _, c := range target.mirror(mirroring.Verify).Comparisons {
					target.want("comparison", []any{c.Complete, c.Batches > 0, c.Difference, c.Error}, "[true true  ]")
				}
				target.wantHealth(target.running(), true, "")
				target.want("records set aside", strings.Contains(target.Captured.String(), "set aside"), false)
			})
		})
	}
}

func TestMirroredTopicIsReadOnly(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t.*" })
		target.awaitCaughtUp()
		target.want("produce", errors.Is(writeWith(source.Context(), target.kafka(), "t", "x"), kerr.PolicyViolation), true)
		target.want("DeleteRecords", errors.Is(target.deleteBefore("t", 1), kerr.PolicyViolation), true)
		target.admin(func(a *kadm.Client) {
			added, err := a.UpdatePartitions(source.Context(), 2, "t")
			target.want("CreatePartitions", errors.Is(errors.Join(err, added.Error()), kerr.PolicyViolation), true)
		})
		marker := kmsg.WriteTxnMarkersRequestMarker{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}
		resp := request[*kmsg.WriteTxnMarkersResponse](target.testCluster, 1, 9092, 1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}})
		target.wantCode("WriteTxnMarkers", resp.Markers[0].Topics[0].Partitions[0].ErrorCode, kerr.UnsupportedForMessageFormat)
		target.wantCopyOf(source, "t")

		for name, created := range map[string]bool{"t2": false, "other": true} {
			request[*kmsg.MetadataResponse](target.testCluster, 1, 9092, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: true})
			time.Sleep(time.Second)
			target.want("automatic creation of "+name, target.topic(1, name).ErrorCode == 0, created)
		}
	})
}

// KAFKA-10332, KAFKA-12254, KAFKA-14420, and timestamps that the target would reject from a producer.
func TestMirrorFollowsTopicsAndConfigs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source := c.startSite(11, 1, "log.retention.hours=720")
		target := c.startSite(1, 1, "log.retention.ms=1000 log.message.timestamp.before.max.ms=1000")
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.Exclude = "skipped" })
		source.create("skipped", 1)
		source.create("c", 1, "cleanup.policy=compact", "min.insync.replicas=1")
		source.create("t", 1)
		old := &kgo.Record{Topic: "c", Key: []byte("k"), Value: []byte("old"), Timestamp: time.Now().Add(-20 * 24 * time.Hour)}
		c.Must(source.kafka().ProduceSync(source.Context(), old).FirstErr())
		target.awaitCaughtUp()
		c.want("topics", target.status().NumTopics, 2)
		c.want("retention.ms", target.topicConfig("t", "retention.ms"), 720*3600*1000)

		target.setTopicConfig("t", "follower.replication.throttled.replicas", "*")
		target.setTopicConfig("t", "segment.ms", "123456")
		source.setTopicConfig("t", "segment.ms", "777777")
		source.setTopicConfig("t", "max.message.bytes", "2000000")
		source.admin(func(a *kadm.Client) {
			_, err := a.UpdatePartitions(source.Context(), 2, "t")
			c.Must(err)
		})
		c.Must(source.kafka().ProduceSync(source.Context(), &kgo.Record{Topic: "t", Partition: 1, Value: []byte("first")}).FirstErr())
		time.Sleep(time.Minute)
		target.wantCopyOf(source, "t")
		target.wantCopyOf(source, "c")
		c.want("old record", target.committed("c"), "old")
		for key, want := range map[string]string{"follower.replication.throttled.replicas": "*", "segment.ms": "123456", "max.message.bytes": "2000000"} {
			c.want(key, target.topicConfig("t", key), want)
		}
		c.want("overrides", target.status().Topics[1].OverriddenConfigs, "[segment.ms]")
	})
}

func TestMirrorPlanReportsConflicts(t *testing.T) {
	withSites(t, 3, 1, func(source, target *site) {
		source.create("t", 1)
		source.create("u", 1)
		target.create("t", 1)
		target.Link(1, 13).SetRefusing(true)
		create := func(from *site, execute bool) mirroring.Response {
			return target.tryMirror(mirroring.Request{Action: mirroring.Create, Execute: execute, Definition: &mirroring.Definition{Bootstrap: from.addresses()[:1], Topics: ".*"}})
		}
		problems := strings.Join(create(source, false).Plan.Problems, "\n")
		for _, want := range []string{"\"t\": an unrelated local topic", "cannot reach broker 13"} {
			if !strings.Contains(problems, want) {
				target.Errorf("the problems lack %q:\n%s", want, problems)
			}
		}
		target.want("executed", strings.HasPrefix(create(source, true).Error, "nothing was changed"), true)
		target.want("mirror of itself", create(target, true).Error, "the source is this cluster")
		target.want("mirrors", len(target.mirror(mirroring.List).Mirrors), 0)
		target.wantCode("topic u", target.topic(1, "u").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestMirrorLag(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		source.create("t", 1)
		client := source.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 92 {
			source.Must(client.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 32_600)}).FirstErr())
		}
		time.Sleep(time.Minute)
		began := time.Now()
		target.mirrorFrom(source, func(d *mirroring.Definition) { d.BytesPerSecond = 100_000 })
		time.Sleep(15 * time.Second)
		m := target.status()
		if m.Lag.Records == nil || m.Records+*m.Lag.Records != 92 || m.Records > 52 || *m.Lag.Seconds < 60 || *m.RemainingSeconds < 10 || *m.RemainingSeconds > 20 {
			target.Fatalf("after half of the first copy: %d records, %s", m.Records, showProgress(m.Progress))
		}
		target.awaitStatus(func(m mirroring.Mirror) bool { return m.Records == 92 })
		if took := time.Since(began); took < 28*time.Second || took > 33*time.Second {
			target.Errorf("3 MB at 100 kB/s took %v", took)
		}

		target.mirror(mirroring.Pause)
		source.write("t", "a", "b")
		time.Sleep(10 * time.Second)
		m = target.status()
		target.want("paused", []any{m.State, m.Records, *m.Lag.Records, *m.Lag.Seconds >= 9}, "[paused 92 2 true]")
		target.mirror(mirroring.Resume)
		target.awaitCaughtUp()

		heal := target.cutFrom(source)
		time.Sleep(20 * time.Second)
		target.want("without the source", showProgress(target.status().Progress), showProgress(mirroring.Progress{}))
		time.Sleep(30 * time.Second)
		target.wantProblem("partitions that are not being copied: 1")
		heal()
		target.awaitCaughtUp()
		time.Sleep(30 * time.Second)
		target.wantHealth(1, true, "")
	})
}

func showProgress(p mirroring.Progress) string {
	return fmt.Sprint("lag ", show(p.Lag.Records), " and ", show(p.Lag.Seconds), " s, remaining ", show(p.RemainingSeconds), " s")
}

func show[T any](v *T) string {
	if v == nil {
		return "unknown"
	}
	return fmt.Sprint(*v)
}

// The second mirror keeps the producer IDs, the outcomes and the epochs of the first source (review of KIP-1279).
func TestMirrorOfMirror(t *testing.T) {
	withSites(t, 1, 1, func(source, target *site) {
		third := target.startSite(21, 1, "")
		source.create("t", 1)
		source.transact("a", "t", new(kgo.TryAbort), "aborted")
		source.transact("a", "t", new(kgo.TryCommit), "committed")
		target.mirrorFrom(source, nil)
		third.mirrorFrom(target, nil)
		third.awaitCaughtUp()
		third.wantCopyOf(source, "t")
		third.want("leader epoch", third.partition(21, "t").LeaderEpoch, 20_000)

		target.mirror(mirroring.Pause)
		source.write("t", "late")
		third.wantObstacle("is itself a copy at the source")
		target.mirror(mirroring.Resume)
		target.awaitCaughtUp()
		third.mirror(mirroring.Promote)
		third.want("records", third.committed("t"), "committed late")
	})
}

// A trial ends with the deletion of the mirror and its topics. A node that has missed that must not disturb the next one.
func TestMirrorCreatedAgain(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1)
		source.write("t", "a")
		target.mirrorFrom(source, nil)
		target.awaitCaughtUp()
		target.want("delete keeps unpromoted topics", strings.Contains(target.tryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true}).Error, "not promoted"), true)
		target.mirror(mirroring.Promote)
		target.write("t", "trial")
		target.Stop(3)
		target.want("deletion", *target.mirror(mirroring.Delete).Deletion, "{[t] []}")
		target.drop("t")
		source.write("t", "b", "c", "d")
		target.mirrorFrom(source, nil)
		target.Start(3)
		target.awaitISR(1, "t", 3, time.Minute)
		target.Must(target.reassign(1, "t", []int32{3, 1, 2}))
		time.Sleep(time.Second)
		_ = target.electPreferred(1, "t") // it may lead already
		target.awaitLeader(1, "t", 3, time.Minute)
		target.awaitCaughtUp()
		target.wantCopyOf(source, "t")

		target.want("error", target.tryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true, DeleteTopics: true}).Error, "")
		target.wantCode("topic", target.topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestMirrorAfterIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		source, target := c.startSite(11, 1, "connections.max.idle.ms=3000"), c.startSite(1, 3, "connections.max.idle.ms=3000")
		source.create("t", 3)
		target.mirrorFrom(source, nil)
		time.Sleep(9 * time.Second)
		c.want("problems", target.status().Problems, "[]")
		time.Sleep(5 * time.Second)
		target.mirror(mirroring.Promote)
	})
}

func TestMirrorPermissions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		target := newCluster(t).startSite(1, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true")
		allowed := func() (list []bool) {
			for _, body := range []string{`{"action":"list"}`, `{"action":"failover"}`, `{"action":"list","local":{}}`} {
				req := kmsg.NewPtrDescribeClusterRequest()
				req.UnknownTags.Set(extension.MirrorTag, []byte(body))
				list = append(list, request[*kmsg.DescribeClusterResponse](target.testCluster, 1, 9092, 1, req).ErrorCode == 0)
			}
			return list
		}
		target.want("without ACLs", allowed(), "[true true true]")
		only := func(acls *kadm.ACLBuilder) {
			target.admin(func(a *kadm.Client) {
				_, err := a.CreateACLs(t.Context(), acls.Clusters().ResourcePatternType(kadm.ACLPatternLiteral))
				target.Must(err)
			})
		}
		only(kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpAlter))
		target.want("with Alter", allowed(), "[true true false]")
		only(kadm.NewACLs().Deny("User:ANONYMOUS").DenyHosts("*").Operations(kadm.OpAlter))
		target.want("with Describe", allowed(), "[true false false]")
	})
}

// Such messages have no leader epochs.
func TestMirrorCopiesOldMessageFormat(t *testing.T) {
	withSites(t, 1, 3, func(source, target *site) {
		source.create("t", 1, "message.format.version=0.10.2")
		client := source.kafka(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.GzipCompression()))
		target.mirrorFrom(source, nil)
		for _, node := range target.nodes {
			r := kgo.Record{Topic: "t", Value: make([]byte, 500)}
			source.Must(client.ProduceSync(source.Context(), new(r), new(r)).FirstErr())
			target.leadWith("t", int32(node))
			target.awaitCaughtUp()
			target.wantCopyOf(source, "t")
		}
		target.mirror(mirroring.Promote)
		target.write("t", "new")
		_, batches, _ := target.fetch(topic.Partition{Topic: "t"}, 0)
		target.want("formats and end", []any{batches[0].Magic(), batches[len(batches)-1].Magic(), batches[len(batches)-1].NextOffset()}, "[1 2 7]")
	})
}
