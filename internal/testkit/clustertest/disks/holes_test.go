package disks

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A power loss takes offset 1 from all replicas, and leaves the offsets around it. Node 3 may then return to a snapshot that has it.
func TestHoleOnAllReplicas(t *testing.T) {
	t.Parallel()
	for _, restored := range []bool{false, true} {
		t.Run(fmt.Sprint("restored ", restored), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.NoBackgroundSyncs, "min.insync.replicas=2")
				c.CreateTopic("t", 1, 2, 3)
				produceKeys(c, "before", "inside", "after")
				position := int64(c.Batches(1, harness.T0)[0].Size())
				writeBack(c, 1, 2, 3)
				cutPower(c, 1, 2, 3)
				snapshot := c.Node(3).Disk.CrashClone(nil)
				for _, id := range c.IDs() {
					f, err := c.Node(id).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
					c.Must(err)
					_, err = f.WriteAt(make([]byte, 40), position)
					c.Must(err)
				}
				c.Start(1, 2, 3)
				c.Want("offset after the power loss", produceKeys(c, "new")%topic.OffsetMargin, 3)
				c.AwaitISR(1, "t", 3, time.Minute)
				reason, kept, report := "unsynced", "after", "offsets 1-2 of t-0"
				if restored {
					c.Stop(3)
					c.Node(3).Disk = snapshot
					c.Start(3)
					c.AwaitISR(1, "t", 3, time.Minute)
					reason, kept, report = "diverged", "inside", "broker 3"
				}
				wantSetAside(c, "1 t unsynced", "2 t unsynced", "3 t "+reason)
				c.Want("batches of node 3", c.Batches(3, harness.T0), c.Batches(1, harness.T0))
				c.WantValues("t", "before", "new")
				wantInSegments(c, 1, c.DirsWith(1, "-stray")[0], "after")
				wantInSegments(c, 3, c.DirsWith(3, "-stray")[0], kept)
				c.WantHealth(1, !restored, report)
			})
		})
	}
}
