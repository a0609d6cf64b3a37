package replica

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestThrottledReplicas(t *testing.T) {
	withSweepers(t, 3, func(t *testing.T, h *replicaHarness) {
		h.nodes[3].kill(nil)
		f := func(list string, want bool) {
			t.Helper()
			h.commit(func(*metadata.Image) []metadata.Record {
				return []metadata.Record{&metadata.ConfigRecord{ResourceType: 2, ResourceName: "t", Name: "leader.replication.throttled.replicas", Value: &list}}
			})
			if p := h.nodes[1].partition(0); p.throttlesFollower(3) != want || p.throttlesFollower(2) {
				t.Errorf("%q: throttled out of sync: %t, in sync: %t", list, p.throttlesFollower(3), p.throttlesFollower(2))
			}
		}
		f("", false)
		f("*", true)
		f("1:1,0:3", false)
		f("1:2, 0:1", true)
		f("x:1", false)
	})
}
