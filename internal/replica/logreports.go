package replica

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// LeaderlessLogs describes this broker's replicas of the partitions that have no leader. It may read from disk, because
// the first use of a log's leader epochs verifies them.
func (m *Manager) LeaderlessLogs() []bestlog.Report {
	var partitions []*Partition
	var reports []bestlog.Report
	m.Partitions(func(p *Partition) {
		if s := p.State(); !s.Removed && s.assigned.Leader == metadata.NoLeader {
			partitions = append(partitions, p)
			reports = append(reports, bestlog.Report{
				TopicID:     p.TopicID(),
				Partition:   p.index,
				LeaderEpoch: s.assigned.LeaderEpoch,
			})
		}
	})
	parallel.NewPoolOf(hostWorkers).Each(len(partitions), func(i int) {
		log, err := partitions[i].Log()
		if err == nil {
			// The records of a drill have the highest leader epochs, and would win the election.
			err = partitions[i].discardMissedDrill(log)
		}
		if err != nil {
			reports[i].Offline = true
			return
		}
		reports[i].Position = PositionOf(log)
		reports[i].SetStart(log.Offsets().LogStart)
	})
	return reports
}

// AdvancedLogs reports the high watermarks of the led partitions that are topic.OffsetStep beyond
// metadata.Partition.UsedOffsets.
func (m *Manager) AdvancedLogs() (reports []bestlog.Report) {
	m.Partitions(func(p *Partition) {
		log, s, err := p.leading(NoEpoch)
		if err != nil || p.topic.mirror.Load().ReadOnly() {
			return // the log of a mirror can go back, after a drill
		}
		if reached := log.Offsets().HighWatermark; reached-s.assigned.UsedOffsets >= topic.OffsetStep {
			r := bestlog.Report{TopicID: p.TopicID(), Partition: p.index, LeaderEpoch: s.LeaderEpoch,
				HighWatermark: reached}
			reports = append(reports, r)
		}
	})
	return reports
}

// PositionOf describes a log for the comparison with other replicas. It may read from disk.
func PositionOf(log *commitlog.Log) bestlog.Position {
	// The records after a hole do not count, so that the winner has every record that any replica has before its first
	// hole.
	o := *log.Offsets()
	if offset, found := log.FirstHole(); found {
		o.End = offset
	}
	position := logPosition(&o, log.Epochs(), log.Quarantine(), log.RestartIncomplete())
	// The election learns from this that the offsets of a gap were in use, so that the winner does not assign them
	// again.
	position.HighWatermark = max(position.HighWatermark, log.LastGapEnd())
	position.Damaged = position.Damaged || log.Recreated()
	position.Durable = !log.NeedsRole()
	return position
}

// logPosition finds the last readable record of a log. A log that retention has emptied keeps its position, because it
// still has the epoch of its last record. A log that was created empty at a later offset has no epoch, and so no
// position.
func logPosition(
	o *commitlog.Offsets, epochs []checkpoint.EpochEntry, corrupt []commitlog.Quarantined, incomplete bool,
) bestlog.Position {
	p := bestlog.Position{Epoch: -1, End: o.End, HighWatermark: o.HighWatermark, Damaged: incomplete}
	for _, r := range slices.Backward(corrupt) {
		first := max(r.First, o.LogStart)
		if first >= r.End {
			continue // the range has no offsets, or only deleted ones
		}
		p.Damaged = true
		if r.End >= p.End {
			// No readable record follows the range. Counting it would let this log beat one that has more records.
			p.End = min(p.End, first)
			p.HighWatermark = max(p.HighWatermark, r.End)
		} else {
			p.Corrupt += r.End - first
			p.CorruptStart = first
			p.CorruptEnd = max(p.CorruptEnd, r.End)
		}
	}
	empty := p.End <= o.LogStart
	// The end of an empty log counts only if retention has emptied it. A log also keeps its end when it loses its
	// records, and must not win an election with that.
	endShowsNothing := p.Damaged || len(epochs) == 0 || p.End == 0
	if incomplete || empty && endShowsNothing {
		p.End = 0
		return p
	}
	for i, e := range epochs {
		hasReadableRecords := e.StartOffset < p.End
		ofLastDeletedRecord := empty && i == 0
		if hasReadableRecords || ofLastDeletedRecord {
			p.Epoch = e.Epoch
			p.EpochStart = min(e.StartOffset, p.End)
		}
	}
	return p
}
