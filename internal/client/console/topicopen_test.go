package console

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func TestTopicOpensOnItsRecords(t *testing.T) {
	withConsole(t, 1, viewsAuthorizer, func(f *fixture) {
		f.createTopic("orders", 2)
		f.viewsFill("orders", 0, 10, 5)
		var before kadm.Offsets
		before.AddOffset("orders", 0, 4, -1)
		_, err := kadm.NewClient(f.client()).DeleteRecords(f.Context(), before)
		f.must(err)
		opened := messageLink(f.page("topics?sort=-records").shows("orders 11 2 1").body, `href="([^"]*)">orders<`)
		f.page(opened).shows("Produce Alter Purge Delete", "Complete 11 records")

		f.viewsAddACL(acl.Allow, "ANONYMOUS", "describe", "topic:orders")
		f.get(opened).hasStatus(http.StatusForbidden).shows("need the permission Read", "Offsets 11", "High watermark")
		f.get(withFormat(opened, formatJSON)).hasStatus(http.StatusForbidden).shows(`"error"`)
		f.viewsAddACL(acl.Deny, "ANONYMOUS", "describe", "topic:orders")
		f.get(opened).hasStatus(http.StatusForbidden).shows("Not allowed").hides("Offsets")
	})
}

func TestTopicOpensWithoutWaitingForOfflinePartitions(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "single")
		f.must(err)
		f.viewsFill("single", 0, 10, 10, 10)
		f.cluster.Node(3).Kill()
		for _, state := range []string{"dead", "fenced"} {
			began := time.Now() // virtual time, which only timers advance
			f.page(topicURL("single")).shows("Not complete 20 records 20 of at least 20 offsets", "Only unavailable partitions are left")
			if waited := time.Since(began); waited > time.Second {
				f.Errorf("the page waited %v for a %s leader", waited, state)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestLagDoesNotCountUnavailableOffsetsAsZero(t *testing.T) {
	totals := admin.TotalsOf([]*admin.GroupPartition{{Committed: -1, Start: -1, End: -1, Lag: -1}})
	if got, want := totals.Omissions("classic")[0], "1 partition without a committed offset"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
