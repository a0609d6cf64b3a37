package console

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// loopbackFixture returns a console in front of one broker in real time, because two in-memory clusters share no network.
func loopbackFixture(t *testing.T, options ...gregortest.Option) (*fixture, *gregor.Broker) {
	b := gregortest.NewBroker(t, append(options, gregortest.Set("offsets.topic.num.partitions=1"))...)
	f := &fixture{T: t, brokers: admin.Brokers{Addresses: []string{b.Addr()}}}
	f.admin = admin.NewClient(f.client())
	f.open(func(*Options) {})
	return f, b
}

// awaitPage loads a page until it shows a text.
func (f *fixture) awaitPage(target, text string) response {
	f.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if r := f.get(target); strings.Contains(r.text(), text) || time.Now().After(end) {
			return r.hasStatus(http.StatusOK).shows(text)
		}
	}
}

func TestMirrorsPage(t *testing.T) {
	source, sourceBroker := loopbackFixture(t)
	f, _ := loopbackFixture(t, gregortest.Set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		gregortest.Set("allow.everyone.if.no.acl.found=true"))
	f.page("mirrors").shows("No mirrors", "gregor mirror create")
	f.get("mirrors?name=old").hasStatus(http.StatusNotFound)

	_, err := source.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 2, ReplicationFactor: 1}, "hidden-a.b", "hidden-axb")
	f.must(err)
	source.produce(&kgo.Record{Topic: "hidden-a.b"}, &kgo.Record{Topic: "hidden-a.b"})
	d := mirroring.Definition{Bootstrap: source.brokers.Addresses, Topics: "hidden-.*|<script>"}
	_, err = f.admin.DefineMirror(f.Context(), mirroring.Create, "old", d, true)
	f.must(err)
	pages := []string{"mirrors", "mirrors?name=old", "mirrors?name=old&topic=hidden-a.b"}
	f.awaitPage(pages[0], "old mirroring 0 0s 100% – 2").shows(sourceBroker.Addr())
	if r := f.awaitPage(pages[1], "hidden-a.b mirroring 0 0s 100%").shows("hidden-axb", d.Topics); strings.Contains(r.body, "<script>") {
		t.Error("the pattern is not escaped")
	}
	f.awaitPage(pages[2], "0 mirroring 0 0s 100% – 2 2").hides("hidden-axb")
	f.get("mirrors?name=old&topic=other").hasStatus(http.StatusNotFound)
	f.page("topic?name=hidden-a.b").shows("read-only copy in mirror old")

	// The source's coordinator will complete this transaction.
	source.transactionsBegin("open", "hidden-axb", 0)
	f.awaitPage("transactions", "Blocked partitions 1").hides("Hanging 1", "gregor transactions abort")

	f.must(sourceBroker.Close(context.Background()))
	for _, target := range pages {
		if r := f.awaitPage(target, "mirroring unknown unknown unknown unknown"); target == pages[0] && strings.Contains(r.body, "badge ok") {
			t.Errorf("%s shows a mirror without a source as healthy", target)
		}
	}

	others := topicACL(acl.Allow, "admin", "*", "kafka-cluster")
	others.Type = acl.Cluster
	f.must(f.admin.AddACL(f.Context(), others))
	for _, target := range pages {
		f.get(withFormat(target, formatJSON)).hasStatus(http.StatusForbidden).hasNoMarker("a user without Describe on the cluster")
	}
}
