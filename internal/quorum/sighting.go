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
		q.opts.Logger.Warn("cannot read which cluster this controller has seen; it does not form a new one", "file", q.sightingPath(), "err", err)
		return &sighting{Address: "an unknown address", Summary: lineage.Summary{ClusterID: q.opts.ClusterID, Formed: true}}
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
	var rival, ahead *sighting
	var ownLeader, anyForeign, replaced bool
	for _, n := range others {
		summary, known := n.summary(own.ClusterID, end.Offset == 0)
		hasLeader := n.facts != nil && n.facts.HasLeader
		switch {
		case !known || summary.ClusterID != own.ClusterID:
			continue
		case lineage.Compare(own, summary) != nil:
			anyForeign = true
			if hasLeader {
				rival = &sighting{n.address, summary, true}
			}
			continue
		case lineage.Lacks(own, end, summary) && (ahead == nil || ahead.Summary.Committed.Before(summary.Committed)):
			ahead = &sighting{n.address, summary, false}
		}
		ownLeader = ownLeader || hasLeader && summary.Formed
		replaced = replaced || last != nil && n.address == last.Address
	}
	stillForeign := last != nil && last.Foreign && lineage.Compare(own, last.Summary) != nil
	foreignMayRun := anyForeign || !replaced
	switch {
	case stillForeign && !ownLeader && foreignMayRun:
		return last
	case rival != nil && !ownLeader:
		return rival
	case last != nil && lineage.Lacks(own, end, last.Summary):
		return last
	}
	return ahead
}
