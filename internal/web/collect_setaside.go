package web

import (
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	setAsideDirs  = gauge("gregor_set_aside_directories", "Directories that are set aside, including stray and skipped partitions. gregor set-aside list shows them.")
	setAsideBytes = gauge("gregor_set_aside_bytes", "Size of the records in the directories that are set aside.")
	unservedDirs  = gauge("gregor_set_aside_unserved_directories", "Directories that are set aside and may hold committed records that the cluster does not serve. It leaves out those that are only a notice.")
)

func writeSetAside(w *metrics.Writer, entries []*discard.Entry, needsOperator func(*discard.Entry) bool) {
	var size, unserved int64
	for _, e := range entries {
		size += e.Size
		if needsOperator(e) {
			unserved++
		}
	}
	w.Single(setAsideDirs, int64(len(entries)))
	w.Single(setAsideBytes, size)
	w.Single(unservedDirs, unserved)
}
