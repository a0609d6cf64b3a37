package restore

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A share is the log directory of one node, restored without contact with the other nodes. Replicas and metadata must be equal on
// all nodes, so the IDs and timestamps of a share are derived from the backup.

// digestOf identifies the records and group offsets that a snapshot selects.
func digestOf(s *archive.Snapshot, o *Options) ([sha256.Size]byte, error) {
	sum := sha256.New()
	encoder := json.NewEncoder(sum)
	err := encoder.Encode([]any{s.ClusterID, s.ID, o.Time.UnixMilli(), s.Groups})
	for _, t := range s.Topics {
		if err == nil {
			err = encoder.Encode(t)
		}
	}
	return [sha256.Size]byte(sum.Sum(nil)), err
}

// chooseShare limits the plan to Options.OnlyNode, if that is set.
func (p *plan) chooseShare(s *archive.Snapshot) error {
	if p.o.OnlyNode == nil {
		return nil
	}
	id := *p.o.OnlyNode
	if !p.writes(id) {
		return fmt.Errorf("--only-node %d: the new cluster has the brokers %v and the controllers %v; change them with --nodes or --controllers", id, p.brokers, p.controllers)
	}
	p.isShare, p.report.Nodes = len(p.report.Nodes) > 1, []Node{{id, p.o.Dir}}
	if p.isShare {
		p.now, p.ids = s.Time, rand.NewChaCha8(p.digest)
	}
	return nil
}

// writes reports whether the restore writes the directory of a node.
func (p *plan) writes(node int32) bool {
	return slices.ContainsFunc(p.report.Nodes, func(n Node) bool { return n.ID == node })
}

// hosts returns the nodes on which the restore writes a replica of a partition.
func (p *plan) hosts(log *plannedPartition) []Node {
	return slices.DeleteFunc(slices.Clone(p.report.Nodes), func(n Node) bool { return !slices.Contains(log.replicas, n.ID) })
}

// historyID returns the history ID for the metadata records. Shares have the same one only if they have the same data and
// metadata, so nodes that were restored differently reject each other.
func (p *plan) historyID(records []metadata.Record) string {
	source := p.o.Random
	if p.isShare {
		sum := sha256.New()
		sum.Write(p.digest[:])
		for _, r := range records {
			sum.Write(metadata.Append(nil, r, metadata.LevelCurrent))
		}
		source = rand.NewChaCha8([sha256.Size]byte(sum.Sum(nil)))
	}
	return uuid.From(source).String()
}
