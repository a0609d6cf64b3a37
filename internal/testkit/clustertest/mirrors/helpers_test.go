package mirrors

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// snapshot stops the nodes to copy their disks, and returns a function that goes back to those copies.
func snapshot(s *harness.Site) (restore func()) {
	s.Helper()
	s.Stop(s.Nodes...)
	var restores []func()
	for _, id := range s.Nodes {
		disk := s.Node(id).Disk.CrashClone(nil)
		restores = append(restores, func() { s.Node(id).Disk = disk })
	}
	s.Start(s.Nodes...)
	return func() {
		s.Stop(s.Nodes...)
		for _, f := range restores {
			f()
		}
		s.Start(s.Nodes...)
	}
}

func delayOf(delay time.Duration) func(*mirroring.Definition) {
	return func(d *mirroring.Definition) { d.DelayMs = new(delay.Milliseconds()) }
}
