package recoverer

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A rewrite turns the chosen metadata into the first snapshot of the new quorum.
type rewrite struct {
	epoch          int32
	nextProducerID int64
	lost           []int32 // the brokers to unregister
	surveyed       []int32
	elr            bool // the cluster has eligible leader replicas
	standalone     bool // no other replica exists to compare with
}

// snapshot returns the snapshot that carries out a plan.
func (s *survey) snapshot(p *recoveryplan.Plan, lost []int32, o metalog.Options) ([]byte, error) {
	source := s.copies[p.Source]
	w := rewrite{
		epoch:      p.Epoch,
		lost:       lost,
		standalone: !o.Mode.Clustered(),
		elr:        source.Image.Feature(metadata.ELRVersion) > 0,
	}
	end := metalog.OffsetAndEpoch{Epoch: p.Epoch}
	// The lost quorum may have used more producer IDs than any node reports, and more offsets, which serve as broker
	// epochs.
	for _, r := range s.reports {
		w.surveyed = append(w.surveyed, r.ID)
		end.Offset = max(end.Offset, r.EndOffset+metadata.SkippedIDs)
		w.nextProducerID = max(w.nextProducerID, r.NextProducerID+metadata.SkippedIDs)
	}
	// The chosen log may predate earlier recoveries, of which only the epochs in partitions' logs still tell.
	floor := int64(metadata.Recoveries(p.Epoch)) * metadata.SkippedIDs
	end.Offset = max(end.Offset, floor)
	w.nextProducerID = max(w.nextProducerID, floor)
	var voters []metalog.VoterInfo
	if !p.Static {
		for _, id := range p.Voters {
			voters = append(voters, voterInfo(s.report(id).Self, source.Voters))
		}
	}
	return source.Continue(end, w.records(source.Image), voters, o.Now().UnixMilli())
}

// voterInfo returns a controller's entry in the voter set. A standalone node has no endpoints, and keeps its old entry.
func voterInfo(self metalog.VoterInfo, before []metalog.VoterInfo) metalog.VoterInfo {
	for _, old := range before {
		if old.NodeID == self.NodeID && len(self.Endpoints) == 0 {
			self.Endpoints = old.Endpoints
			self.DirectoryID = cmp.Or(old.DirectoryID, self.DirectoryID)
		}
	}
	return self
}

func (w *rewrite) records(img *metadata.Image) iter.Seq[metadata.Record] {
	return func(yield func(metadata.Record) bool) {
		for r := range img.Records() { // it allocates the records that are changed here
			switch r := r.(type) {
			case *metadata.ProducerIdsRecord:
				continue // replaced by the last record
			case *metadata.RegisterBrokerRecord:
				if slices.Contains(w.lost, r.BrokerID) {
					continue
				}
				r.Fenced = r.Fenced || !w.standalone // a running broker's next heartbeat unfences it
			case *metadata.PartitionRecord:
				w.partition(r)
				if invariant.Enabled() {
					invariant.Assert(w.checkPartition(r))
				}
			}
			if !yield(r) {
				return
			}
		}
		yield(&metadata.ProducerIdsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: w.nextProducerID})
	}
}

// partition raises a partition's epochs. It empties the ISR, which may be stale, so that the controller compares
// the logs. A sole remaining replica stays in the ISR, because there is nothing to compare.
func (w *rewrite) partition(p *metadata.PartitionRecord) {
	p.LeaderEpoch = w.epoch
	p.PartitionEpoch = w.epoch
	p.CleanEpochs = 0
	if w.standalone {
		return // no other replica exists to compare with
	}
	remaining := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(w.lost, id) })
	// These replicas had all committed records, as far as the chosen metadata knows.
	complete := slices.Concat(p.ISR, p.EligibleLeaderReplicas)
	// The candidates are in the order in which they are likely to have the longest log.
	candidates := slices.Concat([]int32{p.Leader}, complete, p.LastKnownELR)
	candidates = slices.DeleteFunc(candidates, func(id int32) bool { return !slices.Contains(remaining, id) })
	p.Leader = metadata.NoLeader
	p.ISR = nil
	p.EligibleLeaderReplicas = nil
	p.LastKnownELR = nil
	// A sole replica that was out of sync must not enter the ISR, because its election may lose records.
	if len(remaining) == 1 && slices.Contains(complete, remaining[0]) {
		p.ISR = remaining
	} else if len(candidates) > 0 {
		// Once this replica is back, the election does not wait long for the others. A surveyed one is known to be
		// running.
		i := max(0, slices.IndexFunc(candidates, func(id int32) bool { return slices.Contains(w.surveyed, id) }))
		if w.elr {
			p.LastKnownELR = candidates[i : i+1]
		} else { // the controller does not trust the ISR of a recovering partition without a leader
			p.ISR = candidates[i : i+1]
			p.LeaderRecoveryState = metadata.Recovering
		}
	}
}

// checkPartition checks that a rewritten partition of a cluster cannot get a leader without a comparison of the logs.
// It has no leader and no eligible replica, names no lost broker as a candidate, and has an ISR that the controller
// trusts only if no other replica remains.
func (w *rewrite) checkPartition(p *metadata.PartitionRecord) error {
	if w.standalone {
		return nil
	}
	if p.Leader != metadata.NoLeader || len(p.EligibleLeaderReplicas) > 0 {
		return fmt.Errorf("the recovered partition %+v has a leader or an eligible replica", *p)
	}
	isLost := func(id int32) bool { return slices.Contains(w.lost, id) }
	if slices.ContainsFunc(slices.Concat(p.ISR, p.LastKnownELR), isLost) {
		return fmt.Errorf("the recovered partition %+v waits for one of the lost brokers %v", *p, w.lost)
	}
	trusted := len(p.ISR) > 0 && p.LeaderRecoveryState != metadata.Recovering
	remaining := slices.DeleteFunc(slices.Clone(p.Replicas), isLost)
	if trusted && len(remaining) > 1 {
		return fmt.Errorf("the recovered partition %+v has an ISR, although the replicas %v remain", *p, remaining)
	}
	return nil
}

// highestEpoch returns the highest leader epoch or partition epoch.
func highestEpoch(img *metadata.Image) (epoch int32) {
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			epoch = max(epoch, p.LeaderEpoch, p.PartitionEpoch)
		}
	}
	return epoch
}
