package check

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// offsetsIn reads a file in the format of an offset checkpoint and reports corruption in it. ok is false if entries are
// missing or corrupt.
func (c *checkRun) offsetsIn(path string, found *collector) (m map[topic.Partition]int64, ok bool, err error) {
	m, err = checkpoint.ReadOffsets(c.o.FS, path)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		found.damage(path, -1, -1, "%s", reason(err))
		return m, checkpoint.HasAllEntries(err), nil
	}
	return m, err == nil, err
}

func (s *logDir) readOffsets(c *checkRun, path string, found *collector) error {
	m, ok, err := c.offsetsIn(path, found)
	if !ok {
		return err
	}
	if info, err := c.o.FS.Stat(path); err == nil && info.Size() == 0 {
		s.empty = append(s.empty, filepath.Base(path))
	}
	s.offsets[filepath.Base(path)] = m
	return nil
}

// reportOffsets checks the checkpoints of a log directory against each other and against here, the set of partitions in
// the directory.
func (s *logDir) reportOffsets(found *collector, here map[topic.Partition]bool) {
	s.missing(found, checkpoint.RecoveryPoints, checkpoint.HighWatermarks)
	s.missing(found, checkpoint.HighWatermarks, checkpoint.RecoveryPoints)
	s.reportEmpty(found)
	_, hasStarts := s.offsets[checkpoint.LogStartOffsets]
	if !hasStarts && s.kraft && s.offsets[checkpoint.RecoveryPoints] != nil {
		// A clean shutdown writes it.
		found.addf(damageIf(s.clean), filepath.Join(s.dir, checkpoint.LogStartOffsets), -1, -1,
			"missing; deleted records may reappear")
	}
	for name, m := range s.offsets {
		path := filepath.Join(s.dir, name)
		var absent []string
		for p, offset := range m {
			if !here[p] {
				absent = append(absent, p.String())
			} else if offset < 0 {
				found.damage(path, -1, -1, "corrupt entry: negative offset %d for %v", offset, p)
			}
		}
		if len(absent) > 0 {
			slices.Sort(absent)
			found.note(path, -1, -1, "lists partitions that are not in this directory: %s", nameSome(absent))
		}
	}
}

// missing reports a checkpoint that is missing although the other one exists, because brokers write both. If both are
// missing, the partitions were copied here manually. A new broker can crash after it has written only one, so that
// case is only a note.
func (s *logDir) missing(found *collector, name, other string) {
	_, here := s.offsets[name]
	path := filepath.Join(s.dir, name)
	corrupt := slices.ContainsFunc(found.findings, func(f Finding) bool { return f.File == path })
	if _, both := s.offsets[other]; !both || here || corrupt {
		return
	}
	switch {
	case s.clean:
		found.damage(path, -1, -1, "missing, although %s exists and brokers write both", other)
	case name == checkpoint.RecoveryPoints:
		found.note(path, -1, -1,
			"missing; unless a running broker writes it, the next startup recovers every log from its start")
	default:
		found.note(path, -1, -1, "missing, as after a crash between the first writes of the checkpoints")
	}
}

// reportEmpty reports zero-length checkpoints. Kafka creates them at its first startup. A written checkpoint has at
// least two lines, and a clean shutdown writes all of them except the cleaner's.
func (s *logDir) reportEmpty(found *collector) {
	for _, name := range s.empty {
		path := filepath.Join(s.dir, name)
		switch {
		case name == checkpoint.CleanerOffsets:
		case s.clean:
			found.damage(path, -1, -1, "empty, although a clean shutdown always writes it; its entries are lost")
		default:
			found.note(path, -1, -1, "empty; this is normal if the broker crashed within a minute of its first startup")
		}
	}
}

// reportMoved reports checkpoint entries for partitions that are in another directory of the same broker. After a clean
// shutdown no move can explain them, so the file probably comes from that other directory.
func (s *logDir) reportMoved(found *collector, partitions map[topic.Partition]string) {
	for _, name := range []string{checkpoint.RecoveryPoints, checkpoint.LogStartOffsets, checkpoint.HighWatermarks} {
		var first topic.Partition
		count := 0
		for p := range s.offsets[name] {
			if dir, ok := partitions[p]; ok && filepath.Dir(dir) != s.dir {
				count++
				if count == 1 || p.Compare(first) < 0 {
					first = p
				}
			}
		}
		if count == 0 {
			continue
		}
		found.addf(damageIf(s.clean), filepath.Join(s.dir, name), -1, -1,
			"lists partitions that are in other log directories (%d in all), such as %v in %s",
			count, first, partitions[first])
	}
}
