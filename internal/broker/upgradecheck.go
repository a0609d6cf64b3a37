package broker

import (
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/dircheck"
	"github.com/gregor-kafka/gregor/internal/broker/problems"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// CheckUpgrade reports what can lose data or stop service when a node restarts with this release, as far as its configuration
// and the names in its log directories show it (docs/upgrading.md). heap is the node's heap limit, or 0 if it has none.
//
// The findings are not warnings, because a script that passed "gregor config check --strict" must still pass.
func CheckUpgrade(fsys vfs.FS, c *config.Broker, heap int64, report *config.Report) {
	risk := func(format string, args ...any) {
		report.Add(config.SeverityInfo, "upgrade risk: "+fmt.Sprintf(format, args...))
	}
	for _, override := range []struct{ key, effect string }{
		{dircheck.TakeOverKey, "makes this node the only voter, and elects replicas that may be out of sync"},
		{"gregor.accept.metadata.loss", "lets this node start without its metadata, and abandon a cluster that it has seen"},
		{"gregor.accept.remote.log.loss", "lets this node give up the records in its tier"},
	} {
		if c.Bool(override.key) {
			risk("%s=true %s; it is meant for one startup, so remove it", override.key, override.effect)
		}
	}
	for _, text := range channels.HTTPUpgradeRisks(c) {
		risk("%s", text)
	}
	for _, dir := range c.LogDirs() {
		if isOpenToOthers(fsys, dir) {
			report.Add(config.SeverityInfo, fmt.Sprintf("every local user can enter the log directory %s, and read the files that Kafka or an earlier release "+
				"has created there; close it with \"chmod o= %[1]s\"", dir))
		}
	}
	if !c.IsBroker() {
		return
	}
	const flushKey = "log.flush.interval.ms"
	if c.IsSet(flushKey) && !c.IsSet("log.flush.scheduler.interval.ms") {
		if interval := c.Milliseconds(flushKey); interval > time.Second && interval != config.Never {
			risk("%s had no effect up to release 0.5, and now leaves records unsynced for %v instead of 1s; remove it", flushKey, interval)
		}
	}
	if c.Bool("unclean.leader.election.enable") {
		risk("unclean.leader.election.enable=true also gives up the records of an only replica whose disk has failed, since release 0.5")
	}
	replicas := countReplicas(fsys, c.LogDirs())
	if need := problems.HeapForReplicas(replicas); heap > 0 && need > heap {
		risk("the %d replicas in the log directories need a heap limit of at least %d MiB, but this process has %d MiB; "+
			"a broker with that limit reports memory-short, and later gets no new partitions", replicas, need>>20, heap>>20)
	}
}

// isOpenToOthers reports whether a directory has entries, and its mode and those of all its parents let every user reach them.
func isOpenToOthers(fsys vfs.FS, dir string) bool {
	entries, _ := fsys.ReadDir(dir)
	path, err := filepath.Abs(dir)
	if len(entries) == 0 || err != nil || runtime.GOOS == "windows" {
		return false
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := fsys.Stat(path); err != nil || !filemode.AdmitsOthers(info.Mode()) {
			return false
		}
	}
	return true
}

// countReplicas counts the partitions' directories. It skips log directories that cannot be read, or do not exist yet.
func countReplicas(fsys vfs.FS, dirs []string) (n int) {
	for _, dir := range dirs {
		entries, _ := fsys.ReadDir(dir)
		for _, entry := range entries {
			if _, err := topic.ParsePartition(entry.Name()); err == nil && entry.IsDir() {
				n++
			}
		}
	}
	return n
}
