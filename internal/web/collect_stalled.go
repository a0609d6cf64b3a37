package web

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var dirStalled = gauge("gregor_log_directory_stalled",
	"1 if clients have waited for a file operation longer than gregor.disk.stall.timeout.ms and the disk has not completed a probe since.", "logdirectory")

var dirSlow = gauge("gregor_log_directory_slow",
	"1 while the syncs of a disk stay slow, its replicas are withdrawn for that reason, or a background file operation "+
		"exceeds gregor.disk.stall.timeout.ms.", "logdirectory")

// StalledDirs collects for each directory whether its disk has stalled.
func StalledDirs(stalled func() map[string]bool) Collector { return dirFlags(dirStalled, stalled) }

// SlowDirs collects for each directory whether its disk is slow.
func SlowDirs(slow func() map[string]bool) Collector { return dirFlags(dirSlow, slow) }

func dirFlags(f *metrics.Family, flags func() map[string]bool) Collector {
	return func(w *metrics.Writer) {
		dirs := flags()
		w.Begin(f)
		for _, path := range slices.Sorted(maps.Keys(dirs)) {
			w.Int(number(dirs[path]), path)
		}
	}
}
