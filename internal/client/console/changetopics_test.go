package console

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestChangeCreateTopic(t *testing.T) {
	withConsole(t, 3, "num.partitions=2", func(f *fixture) {
		const target = "create-topic"
		f.page(target)
		f.get("topic?name=orders").hasStatus(http.StatusNotFound)
		f.page("topics").shows("No topics")
		preview := f.post(target, changeFields("name", "orders", "replicas", "3", "configs", "retention.ms = 86400000\r\n\r\ncleanup.policy=compact,delete\r\n"))
		preview.shows("partitions none 2", "replication factor none 3", "retention.ms none 86400000", "Create topic",
			"gregor topics create orders --partitions 2 --replication-factor 3 --config retention.ms=86400000 --config cleanup.policy=compact,delete")
		f.confirmChange(target, preview.changeDigest()).hasStatus(http.StatusOK).shows("Created topic orders.", "Open the topic")
		for range 6 { // the requests go to all brokers
			f.page("topic?name=orders")
		}
		f.page("topics").shows("orders").hides("No topics")
		created := f.changeTopic("orders")
		f.changeEqual([]any{created.PartitionCount, created.ReplicationFactor, created.Configs},
			[]any{2, 3, map[string]string{"retention.ms": "86400000", "cleanup.policy": "compact,delete"}})

		f.post(target, changeFields("name", "-x", "partitions", "1", "replicas", "1")).shows("gregor topics create --partitions 1 --replication-factor 1 -- -x")
		f.changeRejects(target, "name", "topic name is empty", "partitions", "4")
		f.changeRejects(target, "name", "illegal character", "name", `"><script>`)
		f.changeRejects(target, "partitions", `invalid number "0"`, "name", "a", "partitions", "0")
		f.changeRejects(target, "replicas", "INVALID_REPLICATION_FACTOR", "name", "a", "replicas", "4")
		f.changeRejects(target, "configs", "want key=value", "name", "a", "configs", "retention.ms")
		f.changeRejects(target, "configs", "only key=value", "name", "a", "configs", "cleanup.policy+=compact")
		f.changeRejects(target, "name", "TOPIC_ALREADY_EXISTS", "name", "orders")
		f.changeRejects(target, "configs", "INVALID_CONFIG", "name", "a", "configs", "retention.ms=soon")

		digest := f.previewChange(target, changeFields("name", "late"))
		f.createTopic("late", 1)
		f.confirmChange(target, digest).hasStatus(http.StatusBadRequest).shows("TOPIC_ALREADY_EXISTS")
		f.changeAudited(2, `resource="topic late"`, "outcome=failed err=TOPIC_ALREADY_EXISTS")
	})
}

func TestChangeAlterTopic(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		const target = "alter-topic?name=orders"
		f.get(target).hasStatus(http.StatusNotFound)
		f.post(target, changeFields("partitions", "3")).hasStatus(http.StatusNotFound)
		f.get("alter-topic").hasStatus(http.StatusBadRequest)
		f.createTopic("orders", 2, "retention.ms=1000000", "segment.ms=2000000")
		f.page(target).shows("The topic has 2 partitions", "retention.ms=1000000", "gregor topics alter orders --replicas N")
		f.changeRejects(target, "", "nothing to change", "partitions", "2", "configs", "retention.ms=1000000")
		f.changeRejects(target, "", "nothing to change", "partitions", "")
		f.changeRejects(target, "partitions", "want 2 to", "partitions", "1")
		f.changeRejects(target, "configs", "more than once", "configs", "segment.ms=1", "reset", "segment.ms")
		f.changeRejects(target, "configs", "INVALID_CONFIG", "configs", "retention=1")

		form := changeFields("partitions", "4", "configs", "retention.ms=5000000\r\ncleanup.policy+=compact", "reset", "segment.ms")
		digest := f.post(target, form).shows("partitions 2 4", "retention.ms 1000000 5000000", "cleanup.policy delete (default) delete,compact",
			"segment.ms 2000000 604800000 (default)", "--delete-config segment.ms").changeDigest()
		edits, err := admin.ParseConfigEdits([]string{"retention.ms=3000000"}, nil)
		f.must(err)
		plan, err := f.admin.PlanAlterTopics(f.Context(), admin.AlterOptions{Configs: edits}, "orders")
		f.must(err)
		_, err = f.admin.AlterTopics(f.Context(), plan, admin.ReassignOptions{})
		f.must(err)
		digest = f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("Nothing was changed", "retention.ms 3000000 5000000").changeDigest()
		f.changeAudited(1, "outcome=stale")
		f.changeEqual(f.changeTopic("orders").PartitionCount, 2)

		f.confirmChange(target, digest).hasStatus(http.StatusOK).shows("Altered topic orders.")
		f.changeAudited(2, `resource="topic orders" old="partitions: 2; retention.ms: 3000000;`, `new="partitions: 4; retention.ms: 5000000;`)
		altered := f.changeTopic("orders")
		f.changeEqual([]any{altered.PartitionCount, altered.Configs}, []any{4, map[string]string{"retention.ms": "5000000", "cleanup.policy": "delete,compact"}})

		digest = f.previewChange(target, changeFields("partitions", "5"))
		f.changeRecreate("orders", 4)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
	})
}

func TestChangeHidesSensitiveConfig(t *testing.T) {
	if got := *previewConfig(admin.TopicConfigs, admin.ConfigChange{New: admin.ConfigValue{Value: new("secret"), Origin: admin.ConfigOrigin(admin.TopicConfigs)}, Sensitive: true}).New; got != hiddenConfig {
		t.Errorf("a sensitive config is shown as %q", got)
	}
}

func TestChangeDeleteTopic(t *testing.T) {
	withConsole(t, 1, "group.initial.rebalance.delay.ms=0", func(f *fixture) {
		const target = "delete-topic?name=orders"
		f.createTopic("orders", 2)
		f.createTopic("other", 1)
		f.produce(&kgo.Record{Topic: "orders"})
		f.changeCommit("billing", "orders", 0)
		f.changeCommit("unrelated", "other", 0)
		member := f.client(kgo.ConsumerGroup("<b>live"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		f.must(member.PollFetches(ctx).Err())

		f.page(target).shows("Type orders to continue")
		f.changeRejects(target, "confirm", "not the name of the topic", "confirm", "other", "name", "other")
		f.changeRejects(target, "confirm", "not the name of the topic", "confirm", "")
		f.get(target + "&confirm=orders").hasStatus(http.StatusBadRequest)
		f.post(target+"&confirm=orders", changeFields("x", "")).hasStatus(http.StatusBadRequest)
		digest := f.post(target, changeFields("confirm", "orders")).hides("unrelated").
			shows("2 partitions, replication factor 1 deleted", "up to 1 record", "<b>live (Stable) billing (Empty)", "gregor topics delete orders").changeDigest()
		member.Close()

		f.changeRecreate("orders", 2)
		digest = f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("up to 0 records").changeDigest()
		f.produce(&kgo.Record{Topic: "orders"}) // a busy topic can still be deleted
		f.changeCommit("late", "orders", 0)
		f.confirmChange(target, digest).hasStatus(http.StatusOK).shows("Deleted topic orders.")
		f.get("topic?name=orders").hasStatus(http.StatusNotFound)
		f.createTopic("orders", 2)
		f.confirmChange(target, digest).hasStatus(http.StatusOK).shows("it was not made again")
		f.changeTopic("orders")

		old, err := f.admin.OutlineTopic(f.Context(), "other")
		f.must(err)
		f.changeRecreate("other", 1)
		if err := f.admin.DeleteOutlinedTopic(f.Context(), old); err == nil || !strings.Contains(err.Error(), "UNKNOWN_TOPIC_ID") {
			f.Errorf("deleting a topic that was recreated: %v", err)
		}
	})
}
