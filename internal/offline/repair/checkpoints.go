package repair

import (
	"errors"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// writeCheckpoints brings the files at the top of the log directory into agreement with the logs.
func (d *logDir) writeCheckpoints(g *guard, out *Report) error {
	d.warnAboutAbsent(out)
	if err := d.writeOwnLogStarts(g, out); err != nil {
		return err
	}
	// Startup would apply gregor-truncations to the new entries too, so the file is folded into the checkpoints.
	truncated := exists(g, d.File(checkpoint.Truncations))
	for _, name := range startup.Checkpoints {
		path := d.File(name)
		entries, stale := d.entriesFor(name)
		reason := "it does not match the logs"
		corrupt := d.findings.corruptFiles()
		if i := slices.IndexFunc(corrupt, func(f check.Finding) bool { return f.File == path }); i >= 0 {
			stale = true
			reason = corrupt[i].Message
		}
		if !stale && name == checkpoint.HighWatermarks && d.lacksOnlyHighWatermarks(g) {
			stale = true
			reason = "it is missing, and brokers write it together with the recovery points"
		}
		hasTruncations := truncated && name != checkpoint.CleanerOffsets
		if !stale && !hasTruncations {
			continue
		}
		out.step(Rebuild, path, "%s", reason)
		if err := checkpoint.WriteOffsets(g, path, entries); err != nil {
			return err
		}
	}
	if truncated { // only now, because until then the checkpoints are wrong without it
		if err := d.remove(g, checkpoint.Truncations); err != nil {
			return err
		}
	}
	return d.reviseShutdown(g, out)
}

// lacksOnlyHighWatermarks reports whether the high watermarks are missing although the recovery points exist.
func (d *logDir) lacksOnlyHighWatermarks(g *guard) bool {
	return !exists(g, d.File(checkpoint.HighWatermarks)) && exists(g, d.File(checkpoint.RecoveryPoints))
}

func (d *logDir) remove(g *guard, name string) error {
	return errors.Join(readFailure(g.Remove(d.File(name))), g.SyncDir(d.Path))
}

// entriesFor returns the correct entries of a checkpoint, and whether the file is wrong without them. The entries of a
// partition without a directory stay, because nothing else shows how long its log was.
func (d *logDir) entriesFor(name string) (entries startup.Offsets, stale bool) {
	entries = startup.Offsets{}
	maps.Copy(entries, d.Effective[name])
	maps.DeleteFunc(entries, func(_ topic.Partition, offset int64) bool { return offset < 0 })
	// The entry of a partition that is in another directory of the broker describes no log here.
	for _, other := range d.node {
		for _, p := range other.partitions {
			if other != d && !d.listed[p.Partition] {
				delete(entries, p.Partition)
			}
		}
	}
	for _, p := range d.partitions {
		if !p.result.loaded {
			continue
		}
		stored, isStored := d.Stored[name][p.Partition]
		offset, listed := p.entryFor(name, entries)
		if listed {
			entries[p.Partition] = offset
		} else {
			delete(entries, p.Partition)
		}
		differs := stored != offset
		switch name {
		case checkpoint.LogStartOffsets:
			// Without the right entry, Kafka serves deleted records or hides records that were not deleted.
			isWrong := listed && (!isStored || differs)
			isTooHigh := stored > p.result.start.Offset
			stale = stale || isWrong || isTooHigh
		default: // a missing entry only causes work
			isRepaired := len(p.result.Steps) > 0
			mustMatch := isStored || isRepaired && listed
			stale = stale || mustMatch && differs
		}
	}
	return entries, stale
}

// entryFor returns the partition's entry in a checkpoint, given the entries before the repair.
func (p *partition) entryFor(name string, old startup.Offsets) (offset int64, listed bool) {
	r := &p.result
	offset, listed = old[p.Partition]
	isRepaired := len(r.Steps) > 0
	lostAfterShutdown := !listed && p.dir.Clean
	endIsCommitted := p.isOnlyReplica() && (lostAfterShutdown || isRepaired) // no other replica has to confirm it
	switch {
	case name == checkpoint.LogStartOffsets:
		return r.start.Offset, r.startListed
	case name == checkpoint.RecoveryPoints && (p.dir.Clean || isRepaired):
		return r.end, true // the shutdown or the repair has synced the whole log
	case name == checkpoint.RecoveryPoints && offset > r.end:
		return r.recoveryPoint, true
	case name == checkpoint.HighWatermarks && endIsCommitted:
		return r.end, true
	case name == checkpoint.CleanerOffsets && offset > r.end:
		return r.start.Offset, true
	}
	return min(offset, r.end), listed
}

// writeOwnLogStarts rewrites gregor-log-starts if it is corrupt, or has an offset above the start of a log.
func (d *logDir) writeOwnLogStarts(g *guard, out *Report) error {
	path := d.File(checkpoint.LogStarts)
	table, err := checkpoint.ReadLogStarts(g, path)
	if readFailure(err) != nil || !exists(g, path) {
		return err
	}
	stale := err != nil // the file is corrupt
	entries := map[topic.Partition]checkpoint.LogStart{}
	maps.Copy(entries, table.Entries)
	for _, p := range d.partitions {
		if !p.result.loaded {
			continue
		}
		stale = stale || entries[p.Partition].Offset > p.result.start.Offset
		delete(entries, p.Partition)
		if p.result.startListed {
			entries[p.Partition] = p.result.start
		}
	}
	if !stale {
		return nil
	}
	out.step(Rebuild, path, "it is corrupt or does not match the logs")
	_, err = checkpoint.WriteLogStarts(g, path, entries)
	return err
}

// reviseShutdown withdraws what a clean shutdown has promised about logs that have changed since.
func (d *logDir) reviseShutdown(g *guard, out *Report) error {
	if slices.ContainsFunc(d.partitions, func(p *partition) bool { return p.result.failed }) {
		return nil // the next run needs the file sizes
	}
	hasChanged := func(p *partition) bool { return p.changedSinceShutdown(g) }
	if len(d.Sizes) > 0 && slices.ContainsFunc(d.partitions, hasChanged) {
		out.step(Rebuild, d.File(checkpoint.CleanState),
			"it describes the files before the repair; the next shutdown writes it again")
		if err := d.remove(g, checkpoint.CleanState); err != nil {
			return err
		}
	}
	lostReplicated := slices.ContainsFunc(d.partitions, func(p *partition) bool {
		return len(p.result.Lost) > 0 && !p.isOnlyReplica()
	})
	if !lostReplicated || d.BrokerEpoch == checkpoint.UnknownBrokerEpoch {
		return nil
	}
	// The controller trusts a broker with the epoch of its last registration to have all its records (KIP-966).
	path := d.File(checkpoint.CleanShutdown)
	out.step(Correct, path,
		"without the broker epoch, the controller prefers other replicas to those that have lost records")
	return checkpoint.WriteCleanShutdown(g, path, checkpoint.UnknownBrokerEpoch)
}

func (p *partition) changedSinceShutdown(g *guard) bool {
	if len(p.result.Steps) > 0 {
		return true
	}
	for base, size := range p.dir.Sizes[p.Partition] {
		info, err := g.Stat(segmentPath(p.Path, base, segment.LogFile))
		if p.result.loaded && (err != nil || info.Size() != size) {
			return true
		}
	}
	return false
}

// warnAboutAbsent names the partitions that had records at a clean shutdown but have no directory, if the metadata
// cannot tell whether they belong here.
func (d *logDir) warnAboutAbsent(out *Report) {
	if !d.Clean || d.knowsNode() {
		return
	}
	points := d.Stored[checkpoint.RecoveryPoints]
	for _, p := range slices.SortedFunc(maps.Keys(points), topic.Partition.Compare) {
		if points[p] > 0 && !slices.ContainsFunc(d.node, func(other *logDir) bool { return other.listed[p] }) {
			out.warn("%s: the checkpoints list this partition up to offset %d, but it has no directory; "+
				"if it belongs here, create the empty directory and repeat the command",
				d.File(p.String()), points[p])
		}
	}
}
