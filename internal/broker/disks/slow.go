package disks

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A slowDisk is a directory in which a background operation has exceeded the stall timeout. Its replicas keep their roles.
type slowDisk struct{ dir, file string }

// awaited implements diskhealth.Awaited.
func (n Node) awaited(path string) (progress int64, waiting bool) {
	for _, dir := range []string{filepath.Dir(path), path} {
		name := filepath.Base(dir)
		if strings.HasSuffix(name, "-future") { // an open file keeps this name after its move is complete
			name = strings.TrimSuffix(name, filepath.Ext(name))
		}
		p, err := topic.ParsePartition(name)
		if err != nil {
			continue
		}
		if p.Topic == topic.ClusterMetadata {
			return 0, dir == path || filepath.Ext(path) == ".log"
		}
		log := n.Logs.Log(p)
		if log == nil {
			continue
		}
		progress, waiting = log.Blocked()
		if waiting {
			return progress, true
		}
	}
	return n.Applying() // a metadata change can wait for any file
}

// SlowProblems describes the slow disks. They do not affect the node's readiness.
func (w *Watch) SlowProblems() (list []problem.Problem) {
	for _, s := range w.current.Load().slow {
		cause := fmt.Sprintf("the disk of log directory %s is slow: a background operation on %s has not returned within %v "+
			"(gregor.disk.stall.timeout.ms)", s.dir, s.file, w.timeout)
		list = append(list, problem.DiskSlow.New(cause, "check the device and its load"))
	}
	return list
}

// SlowDirs reports for each log directory whether its disk is slow.
func (w *Watch) SlowDirs(all []logdir.Status) map[string]bool {
	dirs := map[string]bool{}
	for _, d := range all {
		dirs[d.Path] = false
	}
	for _, s := range w.current.Load().slow {
		dirs[s.dir] = true
	}
	return dirs
}
