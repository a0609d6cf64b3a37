package check

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// reportReplay reports what the next startup does with the journal of a log directory. The other checks see the
// segments as they are afterwards.
func reportReplay(dir string, r journal.Result, found *collector) {
	path := filepath.Join(dir, checkpoint.Journal)
	if len(r.Restored) > 0 {
		found.note(path, -1, -1,
			"has the last records of %s, whose segments lack them; a startup of gregor or gregor repair "+
				"restores them, but Kafka does not", human.Count(len(r.Restored), "partition"))
	}
	for _, a := range r.SetAside {
		found.damage(path, -1, -1,
			"offsets %d-%d of %v no longer fit their log, because %s; the next startup sets them aside",
			a.First, a.End-1, a.Partition, a.Reason)
	}
	if r.Corruption != nil {
		found.damage(path, -1, -1, "%v; after a power loss, any partition of the directory may lack its last records",
			r.Corruption)
	}
}
