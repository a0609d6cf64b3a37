package check

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// correctOffsets applies gregor-log-starts and gregor-truncations to the entries of Kafka's checkpoints, as startup
// does, and reports wrong log start offsets.
func (s *logDir) correctOffsets(c *checkRun, found *collector) error {
	path := filepath.Join(s.dir, checkpoint.LogStarts)
	table, err := checkpoint.ReadLogStarts(c.o.FS, path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		found.damage(path, -1, -1, "%s; the next startup rebuilds the file", reason(err))
	} else if err != nil {
		return err
	}
	limits, err := checkpoint.ReadTruncations(c.o.FS, filepath.Join(s.dir, checkpoint.Truncations))
	if err != nil {
		return err
	}
	if table.Entries != nil {
		if err := s.correctLogStarts(c, found); err != nil {
			return err
		}
	}
	if !s.clean {
		for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.HighWatermarks, checkpoint.LogStartOffsets} {
			checkpoint.ApplyTruncations(s.offsets[name], limits)
		}
	}
	return nil
}

func (s *logDir) correctLogStarts(c *checkRun, found *collector) error {
	starts, err := files.LogStarts(c.o.FS, s.dir)
	if err != nil {
		return err
	}
	path := filepath.Join(s.dir, checkpoint.LogStartOffsets)
	listed, readable := s.offsets[checkpoint.LogStartOffsets]
	for _, p := range slices.SortedFunc(maps.Keys(starts), topic.Partition.Compare) {
		mayLag := !s.clean && listed[p] < starts[p] // the checkpoint of a running broker does
		if readable && starts[p] != listed[p] && !mayLag {
			found.damage(path, -1, -1, "log start offset of %v is %d, but %d according to %s; "+
				"gregor corrects it at startup, but Kafka does not",
				p, listed[p], starts[p], checkpoint.LogStarts)
		}
	}
	if !readable && s.clean && !c.exists(path) {
		found.damage(path, -1, -1,
			"missing; gregor restores it at startup from %s, but Kafka would serve deleted records",
			checkpoint.LogStarts)
	}
	s.offsets[checkpoint.LogStartOffsets] = starts
	return nil
}
