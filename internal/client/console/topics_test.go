package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// viewsFill writes uncompressed records of 100 bytes and of a given age to each partition, as many as counts says.
func (f *fixture) viewsFill(topic string, age time.Duration, counts ...int) {
	f.Helper()
	var records []*kgo.Record
	for partition, n := range counts {
		for range n {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(partition), Value: make([]byte, 100), Timestamp: time.Now().Add(-age)})
		}
	}
	c := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer c.Close()
	f.must(c.ProduceSync(f.Context(), records...).FirstErr())
}

// viewsCommit commits a group's offsets in the first partitions of a topic.
func (f *fixture) viewsCommit(group, topic string, offsets ...int64) {
	f.Helper()
	var all kadm.Offsets
	for partition, offset := range offsets {
		all.AddOffset(topic, int32(partition), offset, -1)
	}
	c := f.client()
	defer c.Close()
	f.must(kadm.NewClient(c).CommitAllOffsets(f.Context(), group, all))
}

func (f *fixture) viewsEqual(got, want any) {
	f.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		f.Errorf("-want +got:\n%s", diff)
	}
}

func TestTopicsPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.page("topics").shows("No topics", "gregor topics create")
		f.createTopic("orders", 4)
		f.createTopic("payments", 2)
		f.createTopic("audit", 1)
		f.viewsFill("orders", 0, 500)
		f.viewsFill("payments", 0, 10, 10)
		f.viewsCommit("billing", "orders", 1)
		time.Sleep(2 * snapshotKeep)

		summaries, _, err := f.admin.SummarizeTopics(f.Context(), false)
		f.must(err)
		var twin []admin.TopicSummary
		f.json("topics", &twin)
		f.viewsEqual(twin, summaries)
		size := human.Bytes(summaries[1].Size)
		f.page("topics").shows("Topics 3 Partitions 7", "audit 0 1 1 0 B 0 B – – ok", fmt.Sprintf("orders 500 4 1 %s %[1]s – 4.0× ok", size), "1.0×",
			"Loaded just now", "needs a second measurement").hides("__consumer_offsets")
		f.page("topics?show=all").shows("__consumer_offsets internal")
		f.page("topics?show=unhealthy").shows("No topics.")
		f.page("topics?q=PAY").shows("Topics 1 Partitions 2").hides("orders")
		f.page("topics?sort=-size").shows("Health orders")
		f.get("topics?show=some").hasStatus(http.StatusBadRequest).shows(`invalid show "some": want one of regular, all, unhealthy`)

		began := time.Now()
		f.viewsFill("payments", 0, 100, 150)
		time.Sleep(time.Until(began.Add(10 * time.Second)))
		var rows []topicRow
		f.json("topics?sort=-rate", &rows)
		f.viewsEqual([]any{rows[0].Name, rows[0].Rate, rows[0].EndOffsets, rows[1].Rate}, []any{"payments", 25.0, int64(270), 0.0})
		f.page("topics").shows("Records/s 25", "two measurements 10 seconds apart")

		// A topic that was recreated has no rate, although its offsets are higher.
		_, err = f.admin.DeleteTopics(f.Context(), "audit")
		f.must(err)
		f.createTopic("audit", 1)
		f.viewsFill("audit", 0, 5)
		time.Sleep(10 * time.Second)
		f.json("topics", &rows)
		f.viewsEqual([]any{rows[0].Name, rows[0].Rate}, []any{"audit", -1.0})
	})
}

func TestTopicPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.viewsFill("orders", time.Hour, 1200, 300)
		f.page("topic?name=orders").shows("Partitions 3 Replication factor 1", "Offsets 1,500 Records/s – Skew 2.4×", "0 1 1 0 1200 1,200", "2 1 1 0 0 0 0 B ok",
			"No group subscribes", "Produce Alter Purge Delete")
		began := time.Now()
		f.viewsFill("orders", 0, 0, 0, 600)
		f.viewsCommit("billing", "orders", 200, 300)
		time.Sleep(time.Until(began.Add(time.Minute)))
		f.page("topic?name=orders").shows("Records/s 10", "billing classic Empty ≥ 1,000 not counted: 600 offsets in 1 partition without a committed offset ≥ 1 hour 1 minute")
		f.page("topic?name=orders&sort=size").shows("Status 1 1 1 0 300")

		topics, err := f.admin.DescribeTopics(f.Context(), "orders")
		f.must(err)
		var twin admin.Topic
		f.json("topic?name=orders", &twin)
		f.viewsEqual(twin.Partitions, topics[0].Partitions)
		if events := f.events("topic?name=orders", 6*time.Second); !strings.Contains(events.body, "2,100") {
			f.Errorf("the live update lacks the number of offsets:\n%s", events.body)
		}

		f.get("topic?name=nothing").hasStatus(http.StatusNotFound)
		f.get("topic?name=%3Cb%3E%E2%80%AE%FF").hasStatus(http.StatusNotFound).shows(`<b>\u202e`)
		f.get("topic").hasStatus(http.StatusBadRequest)
		f.open(func(o *Options) { o.Changes = false })
		f.page("topic?name=orders").hides("Produce", "Delete")
	})
}

func TestTopicConfigsPage(t *testing.T) {
	withConsole(t, 1, "log.retention.hours=48", func(f *fixture) {
		f.createTopic("orders", 1, "segment.bytes=268435456", "cleanup.policy=compact")
		f.page("topic-configs?name=orders").shows("Default cleanup.policy compact topic delete segment.bytes 268435456 (256.0 MiB) topic 1073741824 (1.0 GiB)",
			"retention.ms 172800000 (2 days) static log.retention.hours 604800000 (7 days)", "retention.bytes -1 (unlimited) default",
			"local.retention.ms -2 (as retention.ms)", "flush.ms 9223372036854775807 (unlimited)")
		f.page("topic-configs?name=orders&q=segment").hides("cleanup.policy")
		var twin admin.Configs
		f.json("topic-configs?name=orders", &twin)
		f.viewsEqual([]string{twin.Resource.Name, twin.Configs[0].Key}, []string{"orders", "cleanup.policy"})
		f.get("topic-configs?name=nothing").hasStatus(http.StatusNotFound)
	})
}

// The pages must show what the other brokers report, both before and after the controller has fenced a broker.
func TestViewsWithABrokerDown(t *testing.T) {
	withConsole(t, 3, "offsets.topic.num.partitions=3 offsets.topic.replication.factor=1 broker.session.timeout.ms=60000", func(f *fixture) {
		f.createTopic("replicated", 3)
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "single")
		f.must(err)
		f.viewsFill("replicated", time.Hour, 10, 10, 10)
		f.viewsFill("single", time.Hour, 10, 10, 10)
		for _, id := range []string{"a", "b", "c"} { // one in each partition of __consumer_offsets
			f.viewsCommit(id, "single", 4, 4, 4)
		}
		groups, err := f.admin.ListGroups(f.Context())
		f.must(err)
		survivor := groups[0]
		down := int(groups[1].Coordinator)
		f.page("groups").shows("Groups 3 Members 0 Total lag 54")

		f.cluster.Node(down).Kill()
		check := func() {
			f.Helper()
			f.console.sessions.find(f.cookie.Value).forget()
			f.page("groups").shows("This list is incomplete", "Groups ≥ 2 Members – Total lag ≥ 24",
				"a classic Empty single 0 ≥ 12 not counted: 1 partition whose end offset is unavailable ≥ 1 hour")
			f.page("group?id="+survivor.Group).shows("Lag ≥ 12", "4 – – – unavailable", "does not count 1 partition whose end offset is unavailable")
			f.page("topic?name=single").shows("Some offsets are unknown", "Size – Records – Offsets –", "0 10 10")
			f.page("topics").shows("single – 3 1 – – – –")
			f.page("transactions")
		}
		check()
		time.Sleep(2 * time.Minute)
		check()
		f.page("groups").shows("__consumer_offsets has no leader for 1 of its 3 partitions")
		f.page("topics").shows("Unhealthy partitions 4 1 offline", "3 under-replicated", "1 offline")
		f.page("topics?show=unhealthy&sort=-health").shows("__consumer_offsets")
		f.page("topic?name=replicated").shows("3 not ok", fmt.Sprint(down, " out of sync"), "under-replicated", "Offsets 30")
		f.page("topic?name=single").shows("none", "offline")
	})
}
