package console

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/gregortest"
)

// hang makes nodes stop responding to the clients and to all other nodes.
func (f *fixture) hang(ids ...int) {
	for _, id := range ids {
		f.cluster.Partition(id)
	}
}

func (f *fixture) coordinatorOf(group string) int {
	f.Helper()
	g, _, err := f.admin.InspectGroup(f.Context(), group)
	f.must(err)
	return int(g.Coordinator)
}

func TestPreviewsWithoutQuorumFailQuickly(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		f.changeCommit("billing", "orders", 1)
		survivor := f.coordinatorOf("billing")%3 + 1
		f.hang(survivor%3+1, (survivor+1)%3+1)
		time.Sleep(10 * time.Second)
		for target, fields := range map[string][]string{
			"create-topic":             {"name", "new"},
			"alter-topic?name=orders":  {"configs", "retention.ms=99999999"},
			"purge-topic?name=orders":  {"confirm", "orders"},
			"set-quota":                {"user", "bob", "producer_byte_rate", "10MB"},
			"reset-offsets?id=billing": {"to", "latest"},
		} {
			began := time.Now()
			f.post(target, changeFields(fields...)).shows("nothing was changed", "are unavailable")
			if took := time.Since(began); took > 10*time.Second {
				f.Errorf("%s took %v", target, took)
			}
		}
		f.get("topic?name=orders")
		time.Sleep(5 * time.Second)
		f.page("topic?name=orders").hides("No group subscribes")
	})
}

func TestUnconfirmedChangeSaysSo(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		f.changeCommit("billing", "orders", 1)
		const target = "delete-group?id=billing"
		digest, coordinator := f.previewChange(target, changeFields()), f.coordinatorOf("billing")
		for id := 1; id <= 3; id++ {
			if id != coordinator {
				f.cluster.Cut(id, coordinator)
				f.cluster.Cut(id, gregortest.Clients)
			}
		}
		f.confirmChange(target, digest).shows("may still be made").hides("SASL")
	})
}

// The metadata still lists a broker that the console cannot reach.
func TestGroupChangesAvoidUnreachableBroker(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		const groups = 8
		for i := range groups {
			f.changeCommit(fmt.Sprint("g", i), "orders", 1)
		}
		f.cluster.Cut(f.coordinatorOf("g0")%3+1, gregortest.Clients)
		for i := range groups {
			f.applyChange(fmt.Sprint("delete-group?id=g", i), changeFields())
		}
	})
}

func TestChangeFollowsMovedCoordinator(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		f.changeCommit("billing", "orders", 1)
		const target = "reset-offsets?id=billing"
		f.previewChange(target, changeFields("to", "latest"))
		old := f.coordinatorOf("billing")
		f.cluster.Node(old).Kill()
		time.Sleep(15 * time.Second)
		f.post(target, changeFields("to", "latest")).hasStatus(http.StatusOK).hides(fmt.Sprint("broker", old, ":9092"))
	})
}
