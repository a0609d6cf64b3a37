package mirrors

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
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/recordgen"
)

// This file tests what a mirror copies. mirrorfaults_test.go has accidents at the source, and mirrorpromote_test.go has promotions.

func TestMirrorCopiesExactly(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			harness.WithSites(t, nodes, nodes, func(source, target *harness.Site) {
				source.Create("t", 3)
				for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
					r := &kgo.Record{Topic: "t", Partition: int32(i % 3), Value: make([]byte, 1000)}
					source.Must(source.Kafka(kgo.ProducerBatchCompression(codec)).ProduceSync(source.Context(), r, new(*r), new(*r)).FirstErr())
				}
				source.Transact("a", "t", new(kgo.TryCommit), "committed")
				source.Transact("b", "t", new(kgo.TryAbort), "aborted")
				source.Must(source.DeleteBefore("t", 1)) // inside a batch
				plan := target.MirrorFrom(source, nil)
				target.Want("plan", []any{len(plan.Topics), *plan.Topics[0].Records, plan.Problems, plan.Warnings}, "[1 18 [] []]")
				target.AwaitCaughtUp()
				target.WantCopyOf(source, "t")

				open := source.Transact("c", "t", nil, "open")
				source.Stop(source.Nodes[0])
				source.Start(source.Nodes[0])
				target.Node(target.Nodes[0]).Kill()
				source.Write("t", "later")
				target.Start(target.Nodes[0])
				target.AwaitCaughtUp()
				target.WantCopyOf(source, "t")
				source.Must(open.EndTransaction(source.Context(), kgo.TryCommit))
				target.AwaitCaughtUp()
				target.WantCopyOf(source, "t")
				for _, c := range target.Mirror(mirroring.Verify).Comparisons {
					target.Want("comparison", []any{c.Complete, c.Batches > 0, c.Difference, c.Error}, "[true true  ]")
				}
				target.WantHealth(target.Running(), true, "")
				target.Want("records set aside", strings.Contains(target.Captured.String(), "set aside"), false)
			})
		})
	}
}

func TestMirrorPreservesRecords(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Must(source.Kafka().ProduceSync(source.Context(), recordgen.Records("t")...).FirstErr())
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		recordgen.Check(target, "the mirror", recordgen.Consume(target, target.Kafka(kgo.ConsumeTopics("t"))))
	})
}

func TestMirroredTopicIsReadOnly(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Topics = "t.*" })
		target.AwaitCaughtUp()
		target.Want("produce", errors.Is(harness.WriteWith(source.Context(), target.Kafka(), "t", "x"), kerr.PolicyViolation), true)
		target.Want("DeleteRecords", errors.Is(target.DeleteBefore("t", 1), kerr.PolicyViolation), true)
		target.Admin(func(a *kadm.Client) {
			added, err := a.UpdatePartitions(source.Context(), 2, "t")
			target.Want("CreatePartitions", errors.Is(errors.Join(err, added.Error()), kerr.PolicyViolation), true)
		})
		marker := kmsg.WriteTxnMarkersRequestMarker{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}
		resp := harness.Request[*kmsg.WriteTxnMarkersResponse](target.TestCluster, 1, 9092, 1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}})
		target.WantCode("WriteTxnMarkers", resp.Markers[0].Topics[0].Partitions[0].ErrorCode, kerr.UnsupportedForMessageFormat)
		target.WantCopyOf(source, "t")

		for name, created := range map[string]bool{"t2": false, "other": true} {
			harness.Request[*kmsg.MetadataResponse](target.TestCluster, 1, 9092, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: true})
			time.Sleep(time.Second)
			target.Want("automatic creation of "+name, target.Topic(1, name).ErrorCode == 0, created)
		}
	})
}

// KAFKA-10332, KAFKA-12254, KAFKA-14420, and timestamps that the target would reject from a producer.
func TestMirrorFollowsTopicsAndConfigs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source := c.StartSite(11, 1, "log.retention.hours=720")
		target := c.StartSite(1, 1, "log.retention.ms=1000 log.message.timestamp.before.max.ms=1000")
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.Exclude = "skipped" })
		source.Create("skipped", 1)
		source.Create("c", 1, "cleanup.policy=compact", "min.insync.replicas=1")
		source.Create("t", 1)
		old := &kgo.Record{Topic: "c", Key: []byte("k"), Value: []byte("old"), Timestamp: time.Now().Add(-20 * 24 * time.Hour)}
		c.Must(source.Kafka().ProduceSync(source.Context(), old).FirstErr())
		target.AwaitCaughtUp()
		c.Want("topics", target.Status().NumTopics, 2)
		c.Want("retention.ms", target.TopicConfig("t", "retention.ms"), 720*3600*1000)

		target.SetTopicConfig("t", "follower.replication.throttled.replicas", "*")
		target.SetTopicConfig("t", "segment.ms", "123456")
		source.SetTopicConfig("t", "segment.ms", "777777")
		source.SetTopicConfig("t", "max.message.bytes", "2000000")
		source.Admin(func(a *kadm.Client) {
			_, err := a.UpdatePartitions(source.Context(), 2, "t")
			c.Must(err)
		})
		c.Must(source.Kafka().ProduceSync(source.Context(), &kgo.Record{Topic: "t", Partition: 1, Value: []byte("first")}).FirstErr())
		time.Sleep(time.Minute)
		target.WantCopyOf(source, "t")
		target.WantCopyOf(source, "c")
		c.Want("old record", target.Committed("c"), "old")
		for key, want := range map[string]string{"follower.replication.throttled.replicas": "*", "segment.ms": "123456", "max.message.bytes": "2000000"} {
			c.Want(key, target.TopicConfig("t", key), want)
		}
		c.Want("overrides", target.Status().Topics[1].OverriddenConfigs, "[segment.ms]")
	})
}

func TestMirrorPlanReportsConflicts(t *testing.T) {
	harness.WithSites(t, 3, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Create("u", 1)
		target.Create("t", 1)
		target.Link(1, 13).SetRefusing(true)
		create := func(from *harness.Site, execute bool) mirroring.Response {
			return target.TryMirror(mirroring.Request{Action: mirroring.Create, Execute: execute, Definition: &mirroring.Definition{Bootstrap: from.Addresses()[:1], Topics: ".*"}})
		}
		problems := strings.Join(create(source, false).Plan.Problems, "\n")
		for _, want := range []string{"\"t\": an unrelated local topic", "cannot reach broker 13"} {
			if !strings.Contains(problems, want) {
				target.Errorf("the problems lack %q:\n%s", want, problems)
			}
		}
		target.Want("executed", strings.HasPrefix(create(source, true).Error, "nothing was changed"), true)
		target.Want("mirror of itself", create(target, true).Error, "the source is this cluster")
		target.Want("mirrors", len(target.Mirror(mirroring.List).Mirrors), 0)
		target.WantCode("topic u", target.Topic(1, "u").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestMirrorLag(t *testing.T) {
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		source.Create("t", 1)
		client := source.Kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 92 {
			source.Must(client.ProduceSync(source.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 32_600)}).FirstErr())
		}
		time.Sleep(time.Minute)
		began := time.Now()
		target.MirrorFrom(source, func(d *mirroring.Definition) { d.BytesPerSecond = 100_000 })
		time.Sleep(15 * time.Second)
		m := target.Status()
		if m.Lag.Records == nil || m.Records+*m.Lag.Records != 92 || m.Records > 52 || *m.Lag.Seconds < 60 || *m.RemainingSeconds < 10 || *m.RemainingSeconds > 20 {
			target.Fatalf("after half of the first copy: %d records, %s", m.Records, showProgress(m.Progress))
		}
		target.AwaitStatus(func(m mirroring.Mirror) bool { return m.Records == 92 })
		if took := time.Since(began); took < 28*time.Second || took > 33*time.Second {
			target.Errorf("3 MB at 100 kB/s took %v", took)
		}

		target.Mirror(mirroring.Pause)
		source.Write("t", "a", "b")
		time.Sleep(10 * time.Second)
		m = target.Status()
		target.Want("paused", []any{m.State, m.Records, *m.Lag.Records, *m.Lag.Seconds >= 9}, "[paused 92 2 true]")
		target.Mirror(mirroring.Resume)
		target.AwaitCaughtUp()

		heal := target.CutFrom(source)
		time.Sleep(20 * time.Second)
		target.Want("without the source", showProgress(target.Status().Progress), showProgress(mirroring.Progress{}))
		time.Sleep(30 * time.Second)
		target.WantProblem("partitions that are not being copied: 1")
		heal()
		target.AwaitCaughtUp()
		time.Sleep(30 * time.Second)
		target.WantHealth(1, true, "")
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
	harness.WithSites(t, 1, 1, func(source, target *harness.Site) {
		third := target.StartSite(21, 1, "")
		source.Create("t", 1)
		source.Transact("a", "t", new(kgo.TryAbort), "aborted")
		source.Transact("a", "t", new(kgo.TryCommit), "committed")
		target.MirrorFrom(source, nil)
		third.MirrorFrom(target, nil)
		third.AwaitCaughtUp()
		third.WantCopyOf(source, "t")
		third.Want("leader epoch", third.FirstPartition(21, "t").LeaderEpoch, 20_000)

		target.Mirror(mirroring.Pause)
		source.Write("t", "late")
		wantObstacle(third, "is itself a copy at the source")
		target.Mirror(mirroring.Resume)
		target.AwaitCaughtUp()
		third.Mirror(mirroring.Promote)
		third.Want("records", third.Committed("t"), "committed late")
	})
}

// A trial ends with the deletion of the mirror and its topics. A node that has missed that must not disturb the next one.
func TestMirrorCreatedAgain(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		target.MirrorFrom(source, nil)
		target.AwaitCaughtUp()
		target.Want("delete keeps unpromoted topics", strings.Contains(target.TryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true}).Error, "not promoted"), true)
		target.Mirror(mirroring.Promote)
		target.Write("t", "trial")
		target.Stop(3)
		target.Want("deletion", *target.Mirror(mirroring.Delete).Deletion, "{[t] []}")
		target.Drop("t")
		source.Write("t", "b", "c", "d")
		target.MirrorFrom(source, nil)
		target.Start(3)
		target.AwaitISR(1, "t", 3, time.Minute)
		target.Must(target.Reassign(1, "t", []int32{3, 1, 2}))
		time.Sleep(time.Second)
		_ = target.ElectPreferred(1, "t") // it may lead already
		target.AwaitLeader(1, "t", 3, time.Minute)
		target.AwaitCaughtUp()
		target.WantCopyOf(source, "t")

		target.Want("error", target.TryMirror(mirroring.Request{Action: mirroring.Delete, Execute: true, DeleteTopics: true}).Error, "")
		target.WantCode("topic", target.Topic(1, "t").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestMirrorAfterIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		source, target := c.StartSite(11, 1, "connections.max.idle.ms=3000"), c.StartSite(1, 3, "connections.max.idle.ms=3000")
		source.Create("t", 3)
		target.MirrorFrom(source, nil)
		time.Sleep(9 * time.Second)
		c.Want("problems", target.Status().Problems, "[]")
		time.Sleep(5 * time.Second)
		target.Mirror(mirroring.Promote)
	})
}

func TestMirrorPermissions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		target := harness.New(t).StartSite(1, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true")
		allowed := func() (list []bool) {
			for _, body := range []string{`{"action":"list"}`, `{"action":"failover"}`, `{"action":"list","local":{}}`} {
				req := kmsg.NewPtrDescribeClusterRequest()
				req.UnknownTags.Set(extension.MirrorTag, []byte(body))
				list = append(list, harness.Request[*kmsg.DescribeClusterResponse](target.TestCluster, 1, 9092, 1, req).ErrorCode == 0)
			}
			return list
		}
		target.Want("without ACLs", allowed(), "[true true true]")
		only := func(acls *kadm.ACLBuilder) {
			target.Admin(func(a *kadm.Client) {
				_, err := a.CreateACLs(t.Context(), acls.Clusters().ResourcePatternType(kadm.ACLPatternLiteral))
				target.Must(err)
			})
		}
		only(kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("*").Operations(kadm.OpAlter))
		target.Want("with Alter", allowed(), "[true true false]")
		only(kadm.NewACLs().Deny("User:ANONYMOUS").DenyHosts("*").Operations(kadm.OpAlter))
		target.Want("with Describe", allowed(), "[true false false]")
	})
}

// Such messages have no leader epochs.
func TestMirrorCopiesOldMessageFormat(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1, "message.format.version=0.10.2")
		client := source.Kafka(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.GzipCompression()))
		target.MirrorFrom(source, nil)
		for _, node := range target.Nodes {
			r := kgo.Record{Topic: "t", Value: make([]byte, 500)}
			source.Must(client.ProduceSync(source.Context(), new(r), new(r)).FirstErr())
			target.LeadWith("t", int32(node))
			target.AwaitCaughtUp()
			target.WantCopyOf(source, "t")
		}
		target.Mirror(mirroring.Promote)
		target.Write("t", "new")
		_, batches, _ := target.Fetch(topic.Partition{Topic: "t"}, 0)
		target.Want("formats and end", []any{batches[0].Magic(), batches[len(batches)-1].Magic(), batches[len(batches)-1].NextOffset()}, "[1 2 7]")
	})
}
