package logdir

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// After a power failure at any step of a deletion and an undelete under another name, the log has its records and its start offset.
func TestCrashDuringDeletionAndUndelete(t *testing.T) {
	fsys, renamed := vfs.NewMem(), topic.Partition{Topic: "renamed"}
	m := mustLoad(t, testConfig(fsys, "/data"))
	l := mustCreate(t, m, orders0)
	mustAppend(t, l, 5)
	must(t, l.IncrementLogStart(2))
	mustClose(t, m)

	m = mustLoad(t, testConfig(fsys, "/data"))
	var mu sync.Mutex
	var crashes []*vfs.Mem
	rng := rand.New(rand.NewPCG(1, 1))
	fsys.SetHook(func(vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		crashes = append(crashes, fsys.CrashClone(nil), fsys.CrashClone(rng))
		return nil
	})
	must(t, m.KeepDeleted([]Deletion{{Partition: orders0}}))
	must(t, m.Undelete([]Undeletion{{m.KeptLogs()[0], renamed.Topic, commitlog.DefaultConfig()}}))
	fsys.SetHook(nil)

	for i, disk := range append(crashes, fsys.CrashClone(nil)) {
		m := mustOpen(t, testConfig(disk, "/data"))
		must(t, m.Load(context.Background(), LoadOptions{
			Belongs:      func(p topic.Partition) bool { return p == renamed },
			TopicID:      func(string) uuid.UUID { return ordersID },
			KeepsDeleted: func(id uuid.UUID) bool { return id == ordersID },
			MissedDeletion: func(at FoundPartition) *MissedDeletion {
				if at.Partition == renamed {
					return nil
				}
				return &MissedDeletion{Config: commitlog.DefaultConfig()}
			},
		}))
		if o := mustCreate(t, m, renamed).Offsets(); o.LogStart != 2 || o.End != 5 || len(m.KeptLogs()) > 0 || m.Log(orders0) != nil {
			t.Fatalf("crash %d: got the offsets [%d, %d) and the kept logs %v, want [2, 5) and none", i, o.LogStart, o.End, m.KeptLogs())
		}
		mustClose(t, m)
	}
}
