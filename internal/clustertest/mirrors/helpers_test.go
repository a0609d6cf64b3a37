package mirrors

import (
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
