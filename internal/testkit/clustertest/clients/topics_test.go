package clients

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

func TestCreateAndDeleteTopics(t *testing.T) {
	withCluster(t, 1, "num.partitions=2", func(f *fixture) {
		ctx, defaults := f.Context(), admin.CreateOptions{Partitions: -1, ReplicationFactor: -1}
		created, err := f.admin.CreateTopics(ctx, defaults, "b", "not valid", "a")
		f.equal(created, []admin.CreatedTopic{{Topic: "a", Partitions: 2}, {Topic: "b", Partitions: 2}})
		f.fails(err, kerr.InvalidTopicException, "topic not valid: INVALID_TOPIC_EXCEPTION")
		f.fails(errorOf(f.admin.CreateTopics(ctx, defaults, "a")), kerr.TopicAlreadyExists, "topic a")
		f.fails(errorOf(f.admin.CreateTopics(ctx, admin.CreateOptions{Partitions: 1, ReplicationFactor: 2}, "c")), kerr.InvalidReplicationFactor, "topic c")

		defaults.IfNotExists = true
		created, err = f.admin.CreateTopics(ctx, defaults, "a")
		f.must(err)
		f.equal(created, []admin.CreatedTopic{{Topic: "a", Partitions: admin.Unknown, Existed: true}})

		deleted, err := f.admin.DeleteTopics(ctx, "b", "missing")
		f.equal(deleted, []string{"b"})
		f.fails(err, kerr.UnknownTopicOrPartition, "topic missing")

		f.commit("g", "a", admin.ResetOptions{To: &admin.Position{}}) // creates __consumer_offsets
		f.settle()
		for withInternal, want := range map[bool][]string{false: {"a"}, true: {"__consumer_offsets", "a"}} {
			names, err := f.admin.ListTopics(ctx, withInternal)
			f.must(err)
			f.equal(names, want)
		}
	})
}

func TestAlterAndDescribeTopics(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		f.must(errorOf(f.admin.CreateTopics(ctx, admin.CreateOptions{Partitions: 1, ReplicationFactor: 1, Configs: map[string]string{"retention.ms": "9000000"}}, "t")))
		f.equal(f.describeTopic("t").Configs, map[string]string{"retention.ms": "9000000"})
		f.produce("t", 3, 1)

		done := f.alter(admin.AlterOptions{Partitions: 2, Configs: f.edits("segment.ms=7000000", "retention.ms")}, "t")
		f.equal(render.AlteredTopics(done), `t now has 2 partitions (was 1)
changed 2 configs of t
  segment.ms: 604800000 (default) -> 7000000
  retention.ms: 9000000 -> 604800000 (default)
`)
		list, err := f.admin.DescribeTopics(ctx, "t", "missing")
		f.fails(err, kerr.UnknownTopicOrPartition, "topic missing")
		if len(list) != 1 || len(list[0].ID) != 22 {
			f.Fatalf("got %+v, want one topic with an ID in base64", list)
		}
		one := []int32{1}
		f.equal(list[0], admin.Topic{Name: "t", ID: list[0].ID, PartitionCount: 2, ReplicationFactor: 1, Configs: map[string]string{"segment.ms": "7000000"}, Partitions: []admin.Partition{
			{Partition: 0, Leader: 1, Replicas: one, ISR: one, End: 3, Size: 3 * 69, Status: admin.StatusOK},
			{Partition: 1, Leader: 1, Replicas: one, ISR: one, Status: admin.StatusOK},
		}})

		// One invalid change keeps all others from being made.
		f.fails(errorOf(f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Partitions: 3, Configs: f.edits("retention.ms=soon")}, "t")), kerr.InvalidConfig, "Invalid value soon for configuration retention.ms")
		f.fails(errorOf(f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Partitions: 3}, "t", "missing")), kerr.UnknownTopicOrPartition, "topic missing")
		f.fails(errorOf(f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Partitions: 1}, "t")), kerr.InvalidPartitions, "topic t")
		f.fails(errorOf(f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Configs: f.edits("segment.mss")}, "t")), nil, "did you mean segment.ms?")
		f.equal(len(f.describeTopic("t").Partitions), 2)
	})
}

func (f *fixture) alter(o admin.AlterOptions, names ...string) *admin.AlterPlan {
	f.Helper()
	plan, err := f.admin.PlanAlterTopics(f.Context(), o, names...)
	f.must(err)
	done, err := f.admin.AlterTopics(f.Context(), plan, admin.ReassignOptions{Throttle: 1 << 20})
	f.must(err)
	return done
}

func TestUnhealthyTopics(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.createTopic("t", 3, 1)
		f.createTopic("wide", 1, 3)
		f.alter(admin.AlterOptions{Configs: f.edits("min.insync.replicas=3")}, "wide")
		f.produce("wide", 1, 1)
		summaries := func(want ...admin.TopicSummary) {
			list, sizesErr, err := f.admin.SummarizeTopics(f.Context(), false)
			f.must(errors.Join(sizesErr, err))
			f.equal(list, want)
		}
		summaries(admin.TopicSummary{Name: "t", Partitions: 3, ReplicationFactor: 1},
			admin.TopicSummary{Name: "wide", Partitions: 1, ReplicationFactor: 3, Size: 69, DiskSize: 3 * 69})

		f.cluster.Node(3).Stop()
		time.Sleep(15 * time.Second)
		summaries(admin.TopicSummary{Name: "t", Partitions: 3, ReplicationFactor: 1, Size: admin.Unknown, DiskSize: admin.Unknown, Offline: 1, Unhealthy: 1},
			admin.TopicSummary{Name: "wide", Partitions: 1, ReplicationFactor: 3, Size: 69, DiskSize: admin.Unknown, UnderReplicated: 1, Impaired: 1, Unhealthy: 1,
				Reason: "writes with acks=all fail, because the ISR is smaller than min.insync.replicas=3"})
		for _, p := range f.describeTopic("t").Partitions {
			want := []int64{int64(p.Replicas[0]), 0, 0, 0}
			if p.Replicas[0] == 3 {
				want = []int64{-1, admin.Unknown, admin.Unknown, admin.Unknown}
			}
			f.equal([]int64{int64(p.Leader), p.Start, p.End, p.Size}, want)
		}
		list, err := f.admin.DescribeTopicsWith(f.Context(), admin.DescribeOptions{Unhealthy: true})
		f.must(err)
		var statuses []admin.PartitionStatus
		for _, described := range list {
			for _, p := range described.Partitions {
				statuses = append(statuses, p.Status)
			}
		}
		f.equal(statuses, []admin.PartitionStatus{admin.StatusOffline, admin.StatusUnderMinISR})
		f.fails(errorOf(f.admin.PlanAlterTopics(f.Context(), admin.AlterOptions{Replicas: 2}, "t")), nil, "is offline")

		// The replica that is out of sync is the one that is removed.
		done := f.alter(admin.AlterOptions{Replicas: 2}, "wide")
		f.equal(slices.Sorted(slices.Values(f.describeTopic("wide").Partitions[0].Replicas)), []int32{1, 2})
		f.equal(len(done.Warnings), 1)
	})
}

func TestChangeReplicationFactor(t *testing.T) {
	withCluster(t, 3, "replica.fetch.max.bytes=1100", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("a", 3, 1)
		f.createTopic("slow", 1, 1)
		f.produce("slow", 5, 1000)
		f.fails(errorOf(f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Replicas: 4}, "a")), nil, "a-0 cannot have 4 replicas with 3 brokers online")

		plan, err := f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Replicas: 2}, "slow")
		f.must(err)
		interrupted, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		var left int64
		_, err = f.admin.AlterTopics(interrupted, plan, admin.ReassignOptions{Throttle: 100, Progress: func(p admin.ReassignProgress) { left = p.Bytes }})
		f.fails(err, context.DeadlineExceeded, "")
		if left < 1000 {
			f.Errorf("progress reports %d bytes left to copy", left)
		}
		replacement, err := f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Replicas: 3}, "slow")
		f.must(err)
		f.equal([]any{replacement.Moves[0].From, replacement.Moves[0].To[:2]}, []any{plan.Moves[0].From, plan.Moves[0].To})

		// Another topic does not wait for that reassignment, and its new partitions get the new factor.
		plan, err = f.admin.PlanAlterTopics(ctx, admin.AlterOptions{Replicas: 3, Partitions: 4}, "a")
		f.must(err)
		f.must(errorOf(f.admin.AlterTopics(ctx, plan, admin.ReassignOptions{})))
		list, err := f.admin.DescribeTopics(ctx, "a", "slow")
		f.must(err)
		f.equal([]int{list[0].ReplicationFactor, list[0].PartitionCount, len(list[1].Partitions[0].ISR)}, []int{3, 4, 1})

		// Repeating the interrupted change waits for it.
		done := f.alter(admin.AlterOptions{Replicas: 2}, "a", "slow")
		f.equal(render.AlteredTopics(done), "a now has replication factor 2 (was 3)\nslow now has replication factor 2 (was 1)\n")
		f.equal(len(f.describeTopic("slow").Partitions[0].ISR), 2)
		f.equal(f.describeTopic("a").Configs, map[string]string{})
		f.equal(render.AlteredTopics(f.alter(admin.AlterOptions{Replicas: 2}, "a")), "a already has replication factor 2\n")
	})
}

func TestDeleteRecords(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		f.createTopic("t", 2, 1)
		f.produce("t", 10, 1)
		plan := func(before, selection string) (*admin.DeletionPlan, error) {
			position, err := admin.ParsePosition(before, time.Now())
			f.must(err)
			return f.admin.PlanDeleteRecords(ctx, position, f.selections(selection)...)
		}
		for _, step := range []struct {
			before     string
			start, num int64
		}{{"2", 2, 2}, {"1", 2, 0}, {"6500ms", 4, 2}, {"-3", 7, 3}, {"end", 10, 3}} {
			p, err := plan(step.before, "t:0")
			f.must(err)
			f.must(f.admin.DeleteRecords(ctx, p))
			list, err := f.admin.DescribeTopics(ctx, "t")
			f.must(err)
			f.equal([]int64{list[0].Partitions[0].Start, p.Offsets()}, []int64{step.start, step.num})
		}
		f.fails(errorOf(plan("5", "t")), nil, "t-1: offset 5 is past the end")
		f.fails(errorOf(plan("end", "t:2")), nil, "topic t has no partition 2")
		f.fails(errorOf(plan("end", "t-0")), kerr.UnknownTopicOrPartition, "write t:0")

		// A record that arrives after the plan was made is kept.
		f.produce("t", 1, 1)
		p, err := plan("end", "t")
		f.must(err)
		f.produce("t", 1, 1)
		f.must(f.admin.DeleteRecords(ctx, p))
		f.equal(f.describeTopic("t").Partitions[0].Start, int64(11))

		producers, err := f.admin.DescribeProducers(ctx, f.selections("t")...)
		f.must(err)
		if last := producers[len(producers)-1]; last.Partition.String() != "t-0" || last.LastSequence != 0 || last.TransactionStart != -1 || last.LastWrite.IsZero() {
			f.Errorf("got producers %+v", producers)
		}

		f.alter(admin.AlterOptions{Configs: f.edits("cleanup.policy=compact")}, "t")
		f.fails(errorOf(plan("end", "t")), kerr.PolicyViolation, "compact,delete")
	})
}

func (f *fixture) selections(args ...string) []admin.Selection {
	f.Helper()
	list, err := admin.ParseSelections(args)
	f.must(err)
	return list
}
