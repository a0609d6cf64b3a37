package mirrors

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The recovery has truncated the leader's log, and still waits for a follower when the source is lost.
func TestFailoverDuringRecoveryLeavesNoGroupPastTheEnd(t *testing.T) {
	harness.WithSites(t, 1, 3, func(source, target *harness.Site) {
		source.Create("t", 1)
		source.Write("t", "a")
		restore := snapshot(source)
		source.Write("t", "b", "c")
		source.StoreOffset("ahead", "t", 0, 3)
		source.StoreOffset("behind", "t", 0, 0)
		source.ResetShares("workers", "t", 3)
		target.MirrorFrom(source, nil)
		wantStored(target, "ahead", "t-0:3")
		target.Stop(3)
		restore()
		target.AwaitFailure("restored")
		resp := target.TryMirror(mirroring.Request{Action: mirroring.Recover, Execute: true})
		target.Want("recovery is incomplete", strings.Contains(resp.Error, "not complete"), true)
		source.Kill(11)
		target.Mirror(mirroring.Failover)
		wantStored(target, "ahead", "t-0:1")
		wantStored(target, "behind", "t-0:0")
		target.Write("t", "x", "y", "z")
		target.Want("records of the share group", target.AcceptInGroup("workers", "t"), "x y z")
	})
}
