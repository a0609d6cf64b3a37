package clients

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// grow raises the partition count of t, and writes five records to each of its partitions from first on.
func (f *fixture) grow(first, count int32) {
	f.Helper()
	responses, err := kadm.NewClient(f.kafka()).UpdatePartitions(f.Context(), int(count), "t")
	f.must(err)
	f.must(responses.Error())
	f.settle()
	producer := f.kafka()
	for p := first; p < count; p++ {
		for range 5 {
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
		}
	}
}

func (f *fixture) deleteBefore(partition int32, offset int64) {
	f.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", partition, offset, -1)
	responses, err := kadm.NewClient(f.kafka()).DeleteRecords(f.Context(), offsets)
	f.must(err)
	f.must(responses.Error())
}

// countRead returns how many records a new consumer gets within a minute.
func (f *fixture) countRead(opts ...kgo.Opt) (count int) {
	end := kgo.NewOffset().AtEnd()
	consumer := f.kafka(append(opts, kgo.ConsumeTopics("t"), kgo.ConsumeStartOffset(end), kgo.ConsumeResetOffset(end))...)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		count += consumer.PollFetches(ctx).NumRecords()
	}
	return count
}

// Each node leads one of the added partitions, so the coordinator needs the log start offsets of other nodes.
func TestGroupsReadAddedPartitions(t *testing.T) {
	withCluster(t, 3, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.createTopic("t", 1, 3)
		f.commit("classic", "t", f.to("end"))
		f.commit("consumer", "t", f.to("end"))
		f.commit("share", "t", admin.ResetOptions{To: f.to("end").To, Share: true})
		f.join("uncommitted", "t")
		coordinator := f.cluster.Node(int(f.describeGroup("classic").Coordinator))
		f.grow(1, 4)
		for p := int32(1); p < 4; p++ {
			f.deleteBefore(p, 2)
		}
		coordinator.Stop()
		coordinator.Start()
		time.Sleep(30 * time.Second)

		f.equal(f.describeGroup("classic").Totals.Lag, int64(9))
		var committed []int64
		for _, p := range f.describeGroup("uncommitted").Partitions {
			committed = append(committed, p.Committed)
		}
		f.equal(committed, []int64{admin.Unknown, 2, 2, 2})
		f.equal(f.countRead(kgo.ConsumerGroup("classic")), 9)
		f.equal(f.countRead(kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer()), 9)
		f.equal(f.countRead(kgo.ShareGroup("share")), 9)
		f.equal(f.countRead(kgo.ConsumerGroup("new")), 0)
	})
}

func TestGroupWithoutCommitsRestartsAtTheEnd(t *testing.T) {
	for _, protocol := range [][]kgo.Opt{nil, {kgo.ServerSideBalancer()}} {
		withCluster(t, 1, "", func(f *fixture) {
			f.createTopic("t", 1, 1)
			opts := append(protocol, kgo.ConsumerGroup("tail"), kgo.DisableAutoCommit(), kgo.MetadataMaxAge(10*time.Second))
			read := make(chan int)
			go func() { read <- f.countRead(opts...) }()
			time.Sleep(15 * time.Second)
			f.grow(1, 2)
			f.equal(<-read, 5)
			f.equal(f.countRead(opts...), 0)
		})
	}
}

func TestShareGroupExpectsToReadAnAddedPartition(t *testing.T) {
	withCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.commit("g", "t", admin.ResetOptions{To: f.to("end").To, Share: true})
		f.grow(1, 2)
		start, err := f.admin.PrepareShareGroup(f.Context(), "g", []string{"t"}, nil)
		f.must(err)
		f.equal(start, admin.ShareStart{})
		f.equal(f.countRead(kgo.ShareGroup("g")), 5)
	})
}

func TestUndeletedTopicKeepsItsAddedPartitions(t *testing.T) {
	withCluster(t, 1, "gregor.undelete.grace.ms=3600000", func(f *fixture) {
		f.createTopic("t", 2, 1)
		f.commit("early", "t:0", f.to("end"))
		f.grow(1, 3)
		f.commit("late", "t:0", f.to("end"))
		f.must(errorOf(f.admin.DeleteTopics(f.Context(), "t")))
		f.settle()
		deleted, err := f.admin.FindDeletedTopic(f.Context(), "t", uuid.Zero)
		f.must(err)
		f.must(errorOf(f.admin.UndeleteTopic(f.Context(), deleted, admin.UndeleteOptions{})))
		f.settle()
		f.equal(f.countRead(kgo.ConsumerGroup("early")), 5) // not those of partition 1, which the topic always had
		f.equal(f.countRead(kgo.ConsumerGroup("late")), 0)
	})
}

func TestGroupsPastDeletedRecords(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.produce("t", 10, 1)
		f.commit("waiting", "t", f.to("2"))
		f.commit("running", "t", f.to("2"))
		f.commit("past", "t", f.to("7"))
		groups, err := f.admin.GroupsPastDeletedRecords(f.Context())
		f.must(err)
		f.equal(len(groups), 0)
		f.deleteBefore(0, 7)
		f.join("running", "t")
		groups, err = f.admin.GroupsPastDeletedRecords(f.Context())
		f.must(err)
		f.equal(groups, map[string][]string{"t": {"past", "running"}})
	})
}

func TestIdleGroupKeepsItsPlace(t *testing.T) {
	for settings, want := range map[string]int{"": 3, "offsets.retention.minutes=10080": 0} {
		withCluster(t, 1, "log.retention.ms=-1 "+settings, func(f *fixture) {
			f.createTopic("t", 1, 1)
			f.commit("g", "t", f.to("end"))
			f.cluster.Node(1).Stop()
			time.Sleep(8 * 24 * time.Hour)
			f.cluster.Node(1).Start()
			time.Sleep(15 * time.Minute)
			f.produce("t", 3, 1)
			f.equal(f.countRead(kgo.ConsumerGroup("g")), want)
		})
	}
}

func TestNewGroupReplacesAnIdleOne(t *testing.T) {
	withCluster(t, 1, "gregor.groups.max=1", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.commit("idle", "t", f.to("end"))
		f.cluster.Node(1).Stop()
		time.Sleep(8 * 24 * time.Hour)
		f.cluster.Node(1).Start()
		f.join("new", "t")
		groups, err := f.admin.ListGroups(f.Context())
		f.must(err)
		f.equal([]any{len(groups), groups[0].Group, groups[0].State}, []any{1, "new", "Stable"})
	})
}

func TestDeletedRecordsAreNoLag(t *testing.T) {
	withCluster(t, 1, "share.coordinator.state.topic.num.partitions=1", func(f *fixture) {
		f.createTopic("t", 1, 1)
		f.produce("t", 10, 1)
		f.commit("g", "t", f.to("2"))
		f.commit("share", "t", admin.ResetOptions{To: f.to("2").To, Share: true})
		for _, start := range []int64{7, 10} {
			f.deleteBefore(0, start)
			for _, id := range []string{"g", "share"} {
				totals := f.describeGroup(id).Totals
				f.equal([]any{totals.Lag, totals.DeletedUnread, totals.LagAccuracy}, []any{10 - start, start - 2, admin.Exact})
			}
			health, err := f.admin.Health(f.Context())
			f.must(err)
			f.equal([]any{health.Healthy(), len(health.Notices)}, []any{true, 1})
			f.equal(health.Notices[0].Code, problem.DeletedUnread)
			f.equal(health.Notices[0].Cause, fmt.Sprintf(`records were deleted unread for 2 groups, namely "g" (%d offsets), "share" (%[1]d offsets)`, start-2))
		}
	})
}
