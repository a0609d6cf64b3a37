package quorum

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/quorum/lineage"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// sightingFile is in the log directory that holds the metadata log. It exists only while a controller is held back.
const sightingFile = checkpoint.SeenCluster

// A sighting is another controller whose metadata forbids this one to lead.
type sighting struct {
	Address string          `json:"address"`
	Summary lineage.Summary `json:"claim"`
	Foreign bool            `json:"foreign,omitempty"` // it had a leader, and another history than this node
}

func (q *Quorum) sightingPath() string { return filepath.Join(q.opts.Dir, sightingFile) }

// loadSighting returns the stored sighting, or nil. An unreadable file still shows that a cluster exists.
func (q *Quorum) loadSighting() *sighting {
	b, err := vfs.ReadFile(q.opts.FS, q.sightingPath(), factsMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s := new(sighting)
	if err == nil {
		err = json.Unmarshal(b, s)
	}
	if err != nil {
		q.opts.Logger.Warn("cannot read which cluster this controller has seen; it does not form a new one",
			"file", q.sightingPath(),
			"err", err,
		)
		return &sighting{
			Address: "an unknown address",
			Summary: lineage.Summary{ClusterID: q.opts.ClusterID, Formed: true},
		}
	}
	return s
}

// storeSighting replaces the stored sighting, or removes it if s is nil.
func (q *Quorum) storeSighting(s *sighting) error {
	if s != nil {
		b, _ := json.Marshal(s) // cannot fail for these types
		return vfs.WriteFileAtomic(q.opts.FS, q.sightingPath(), append(b, '\n'))
	}
	err := q.opts.FS.Remove(q.sightingPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return q.opts.FS.SyncDir(q.opts.Dir)
}

// nextSighting decides what holds a controller back after a round of requests to the others. It returns nil if nothing
// does. end is the end of the controller's log, and last is the previous result.
//
// Of two histories, the one that has a leader first keeps running. A majority would be the wrong rule, because two old
// volumes would outvote a single node that is growing.
func nextSighting(own lineage.Summary, end lineage.Position, last *sighting, others []neighbor) *sighting {
	var rival *sighting // a controller of another history that has a leader
	var ahead *sighting // the controller with the most committed metadata that this node lacks
	var ownLeader bool  // this node's history has a leader
	var anyForeign bool // a controller of another history has responded
	var replaced bool   // a controller that is not foreign responds at the address of last
	for _, n := range others {
		summary, known := n.summary(own.ClusterID)
		hasLeader := n.facts.HasLeader
		newestSoFar := ahead == nil || ahead.Summary.Committed.Before(summary.Committed)
		switch {
		case !known: // there is nothing to compare
			continue
		case summary.ClusterID != own.ClusterID: // the handshake keeps such clusters apart
			continue
		case lineage.Compare(own, summary) != nil:
			anyForeign = true
			if hasLeader {
				rival = &sighting{Address: n.address, Summary: summary, Foreign: true}
			}
			continue
		case lineage.Lacks(own, end, summary) && newestSoFar:
			ahead = &sighting{Address: n.address, Summary: summary}
		}
		if hasLeader && summary.Formed {
			ownLeader = true
		}
		if last != nil && n.address == last.Address {
			replaced = true
		}
	}
	stillForeign := last != nil && last.Foreign && lineage.Compare(own, last.Summary) != nil
	foreignMayRun := anyForeign || !replaced
	switch {
	case stillForeign && !ownLeader && foreignMayRun:
		// The other cluster may only be restarting, so its silence must not release this node.
		return last
	case rival != nil && !ownLeader:
		return rival
	case last != nil && lineage.Lacks(own, end, last.Summary):
		// Committed metadata is still missing here, even if the controller that has it no longer responds.
		return last
	}
	return ahead
}
