package clients

import (
	"strings"
	"testing"
	"time"
)

func TestHealthWarnsOfBlockedSelfRepair(t *testing.T) {
	withCluster(t, 3, "gregor.self.repair.enable=true gregor.self.repair.absence.ms=5000", func(f *fixture) {
		f.createTopic("t", 1, 3)
		warns := func() bool {
			time.Sleep(20 * time.Second)
			h, err := f.admin.Health(f.Context())
			f.must(err)
			return strings.Contains(strings.Join(h.Warnings, "\n"), "self-repair is blocked: no broker can take")
		}
		f.cluster.Node(3).Kill()
		f.equal(warns(), true)
		f.cluster.Node(3).Start()
		f.equal(warns(), false)
	})
}
