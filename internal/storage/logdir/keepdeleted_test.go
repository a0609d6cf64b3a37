package logdir

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// New logs survive a power loss after their deletion. They share the syncs of the log directory, and empty files need none.
func TestKeepDeletedSyncs(t *testing.T) {
	const partitions = 10
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a"))
	var list []Deletion
	for n := range partitions {
		l := mustCreate(t, m, ordersPartition(n))
		if n > 0 {
			mustAppend(t, l, n)
		}
		list = append(list, Deletion{Partition: ordersPartition(n)})
	}
	syncs := countOps(fsys, func(op vfs.Op) bool {
		return op.Kind == vfs.OpSyncDir && op.Name == "/a" ||
			op.Kind == vfs.OpSync && strings.HasPrefix(op.Name, "/a/orders-0/") && !strings.Contains(op.Name, "partition.metadata")
	})
	must(t, m.KeepDeleted(list))
	if got := syncs.Load(); got != 3 {
		t.Errorf("got %d syncs, want two of the log directory and one of the empty log's note", got)
	}

	m = mustOpen(t, testConfig(fsys.CrashClone(nil), "/a"))
	must(t, m.Load(t.Context(), LoadOptions{KeepsDeleted: func(uuid.UUID) bool { return true }}))
	kept := m.KeptLogs()
	if len(kept) != partitions {
		t.Fatalf("got %d kept logs, want %d", len(kept), partitions)
	}
	for _, k := range kept {
		must(t, m.CheckKept(k))
		if l := mustCreate(t, m, k.formerName()); !k.Clean || l.Offsets().End != int64(k.Partition) {
			t.Errorf("got %+v from %+v, want all records", l.Offsets(), k.DeletedNote)
		}
	}
	mustClose(t, m)
}
