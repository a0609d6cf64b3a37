package disks

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A slowDisk is a directory that works slowly. Its replicas keep their roles unless it is outpaced.
type slowDisk struct {
	dir   string
	id    uuid.UUID
	file  string // of a background operation that has exceeded the stall timeout, or ""
	syncs bool   // see diskhealth.State.SlowSyncs
}

// awaited implements diskhealth.Awaited.
func (n Node) awaited(path string) (progress int64, waiting bool) {
	if filepath.Base(path) == checkpoint.Journal {
		return n.Logs.JournalProgress(filepath.Dir(path)), true
	}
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

// SlowProblems describes the slow disks, and those that are still outpaced. They do not affect the node's readiness.
func (w *Watch) SlowProblems(all []logdir.Status) (list []problem.Problem) {
	for _, d := range all {
		if cause := w.whySlow(d); cause != "" {
			list = append(list, problem.DiskSlow.New(cause, "check the device and its load").InDir(d.Path))
		}
	}
	return list
}

// SlowDirs reports for each log directory whether SlowProblems names it.
func (w *Watch) SlowDirs(all []logdir.Status) map[string]bool {
	dirs := map[string]bool{}
	for _, d := range all {
		dirs[d.Path] = w.whySlow(d) != ""
	}
	return dirs
}

// whySlow returns the cause of a directory's problem.DiskSlow, or "" if it does not have that problem.
func (w *Watch) whySlow(d logdir.Status) string {
	s := findSlow(w.current.Load().slow, d.Path)
	outpaced := w.outpaced.Load().has(d.ID)
	var cause string
	switch typical := w.typicalSync(d.Path); {
	case s.syncs && typical >= diskhealth.SlowSync:
		cause = fmt.Sprintf("is slow: a sync takes about %v", typical)
	case s.file != "":
		cause = fmt.Sprintf("is slow: a background operation on %s has not returned within %v "+
			"(gregor.disk.stall.timeout.ms)", s.file, w.timeout)
	case s.syncs, outpaced:
		cause = "was slow a short time ago"
	default:
		return ""
	}
	if outpaced {
		cause += "; its replicas stay out of the ISR where min.insync.replicas faster ones remain"
	}
	return fmt.Sprintf("the disk of log directory %s %s", d.Path, cause)
}

// findSlow returns the entry of a directory, or the zero value.
func findSlow(list []slowDisk, dir string) slowDisk {
	for _, s := range list {
		if s.dir == dir {
			return s
		}
	}
	return slowDisk{}
}

func (w *Watch) typicalSync(dir string) time.Duration {
	return w.monitor.SyncTimes(dir).Typical.Round(time.Millisecond)
}

// slowSyncs returns the typical sync time of each directory whose syncs are slow.
func (w *Watch) slowSyncs() (times map[uuid.UUID]time.Duration) {
	for _, s := range w.current.Load().slow {
		if !s.syncs {
			continue
		}
		if times == nil {
			times = map[uuid.UUID]time.Duration{}
		}
		times[s.id] = w.typicalSync(s.dir)
	}
	return times
}

// SyncTimes returns the highest recent sync time of each log directory that can write, for another broker whose disk is
// slow. It omits a directory without recent syncs, and probes it so that one of the next calls includes it.
func (w *Watch) SyncTimes(all []logdir.Status) map[uuid.UUID]time.Duration {
	times := map[uuid.UUID]time.Duration{}
	for _, d := range all {
		if !d.HoldsLogs || d.Err != nil || w.Blocks(d.ID) {
			continue
		}
		w.monitor.Measure(d.Path)
		if t := w.monitor.SyncTimes(d.Path); t.Known {
			times[d.ID] = t.Highest
		}
	}
	return times
}

func (w *Watch) logSlow(before, now []slowDisk) {
	for _, s := range now {
		was := findSlow(before, s.dir)
		if s.file != "" && s.file != was.file {
			w.logger.Warn("a background file operation is slow; check the device and its load",
				"dir", s.dir, "file", s.file, "waited", w.timeout)
		}
		if s.syncs && !was.syncs {
			w.logger.Warn("syncs are slow; check the device and its load", "dir", s.dir, "sync time", w.typicalSync(s.dir))
		}
	}
}
