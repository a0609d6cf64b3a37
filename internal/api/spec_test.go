package api

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// brokerSpecs returns the rows that broker listeners serve.
func brokerSpecs() []spec {
	return slices.DeleteFunc(slices.Clone(specs()), func(a spec) bool { return !a.servedOn(false) })
}

// A mistake in a row of the table is found when the row is resolved, before any request arrives.
func TestInvalidRows(t *testing.T) {
	f := func(key kmsg.Key, want string, change func(*spec)) {
		t.Helper()
		rows := table()
		row := rows[slices.IndexFunc(rows, func(a spec) bool { return a.key == key })]
		change(&row)
		if err := row.resolve(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", key.Name(), err, want)
		}
	}
	f(kmsg.Heartbeat, "the handler takes *kmsg.HeartbeatRequest", func(a *spec) { a.key = kmsg.LeaveGroup })
	f(kmsg.Heartbeat, "versions 0 to 99", func(a *spec) { a.max = 99 })
	f(kmsg.Heartbeat, "no ACL rule", func(a *spec) { a.acl = aclRule{} })
	f(kmsg.Heartbeat, "no trace", func(a *spec) { a.trace = 0 })
	f(kmsg.Heartbeat, "cannot trace", func(a *spec) { a.trace = byController })
	f(kmsg.Heartbeat, `no string field "TransactionalID"`, func(a *spec) { a.acl.request = onTransactionalID(acl.Write) })
	f(kmsg.OffsetForLeaderEpoch, `OffsetForLeaderEpochRequest has no list field "Topic"`, func(a *spec) { a.acl.items = "Topic" })
	f(kmsg.OffsetForLeaderEpoch, `no list field ""`, func(a *spec) { a.acl.items = "" })
	f(kmsg.OffsetForLeaderEpoch, `no list field "ReplicaID"`, func(a *spec) { a.acl.items = "ReplicaID" })
	f(kmsg.OffsetForLeaderEpoch, `no string field "Group"`, func(a *spec) { a.acl.each.on = acl.Group })
	f(kmsg.OffsetForLeaderEpoch, "no field ResourceType", func(a *spec) { a.acl.each.on = configResource })
	f(kmsg.ListGroups, `no list field "Results"`, func(a *spec) { a.acl.results = "Results" })
	f(kmsg.CreateACLs, `CreateACLsResponse has no list field "Creations"`, func(a *spec) { a.acl.results = "" })
	f(kmsg.CreateACLs, "no top-level error code", func(a *spec) { a.acl.items = "" })
	f(kmsg.AlterReplicaLogDirs, `no list field "Partitions"`, func(a *spec) { a.acl.items = "Dirs.Partitions" })
	f(kmsg.AlterReplicaLogDirs, "cannot be rejected one by one", func(a *spec) { a.acl.each = permission{acl.Alter, acl.Topic} })
}

// Lower layers must not call up into this package, not even through closures that the broker builds. So a Server exports
// only Handle and its statistics.
func TestServerExportsNoServices(t *testing.T) {
	var got []string
	for m := range reflect.TypeFor[*Server]().Methods() {
		got = append(got, m.Name)
	}
	if want := []string{"ConversionBytes", "Handle", "OldClients", "ProduceTimes", "RequestStats"}; !slices.Equal(got, want) {
		t.Errorf("got exported methods %v, want %v", got, want)
	}
}

// BenchmarkResolveTable measures what the table adds to the startup of a process.
func BenchmarkResolveTable(b *testing.B) {
	for b.Loop() {
		for _, row := range table() {
			if err := row.resolve(); err != nil {
				b.Fatal(err)
			}
		}
	}
}
