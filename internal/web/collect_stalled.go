package web

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metrics"
)

var dirStalled = gauge("gregor_log_directory_stalled",
	"1 from a write or sync that exceeds gregor.disk.stall.timeout.ms until the disk completes a probe.", "logdirectory")

// StalledDirs collects for each directory whether its disk has stalled.
func StalledDirs(stalled func() map[string]bool) Collector {
	return func(w *metrics.Writer) {
		dirs := stalled()
		w.Begin(dirStalled)
		for _, path := range slices.Sorted(maps.Keys(dirs)) {
			w.Int(number(dirs[path]), path)
		}
	}
}
