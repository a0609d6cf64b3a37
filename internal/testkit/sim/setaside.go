package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// setAsideTimeout is how long a broker may take to remove a copy that has become redundant.
const setAsideTimeout = 2 * time.Minute

// auditSetAside checks that faults without an operator's mistake or an unclean election leave no data set aside. Otherwise
// ordinary failures would fill the disks, and keep the cluster unhealthy until an operator intervenes.
func (s *simulation) auditSetAside() {
	s.await("removal of redundant copies", setAsideTimeout, func() error {
		for _, n := range s.nodes {
			entries, err := n.Disk.ReadDir("/data")
			if err != nil {
				return err
			}
			for _, e := range entries {
				if strings.HasSuffix(e.Name(), "-stray") && !n.keepsDeletedTopic(e.Name()) && !n.keepsDeletedKey(e.Name()) {
					return fmt.Errorf("node %d has set aside %s", n.id, e.Name())
				}
			}
		}
		return nil
	})
}

// keepsDeletedKey reports whether a directory is a former replica of the compacted topic that has missed a tombstone of
// keepTable. Once that has expired, nothing shows that the key was deleted rather than lost, so the node must keep the copy.
func (n *node) keepsDeletedKey(dir string) bool {
	note := discard.ReadNote(n.Disk, "/data/"+dir, topic.Partition{})
	if !strings.HasPrefix(dir, tableTopic+"-") || note.Reason != discard.Reassigned && note.Reason != discard.Rebuilt {
		return false
	}
	deleted := map[string]bool{}
	for b, err := range discard.ReadEntry(n.Disk, "/data/"+dir, note).Batches() {
		if err != nil {
			return false
		}
		for r, err := range b.Records() {
			if err == nil && !b.IsTransactional() {
				deleted[string(r.Key)] = deleted[string(r.Key)] || r.Value == nil
			}
		}
	}
	return slices.Contains(slices.Collect(maps.Values(deleted)), false)
}

// keepsDeletedTopic reports whether a directory belongs to a topic that the run has deleted, and whose deletion the node
// has missed. Without the record of the deletion, the node must keep the directory. That does not make it unhealthy.
func (n *node) keepsDeletedTopic(dir string) bool {
	deleted := strings.HasPrefix(dir, recreatedTopic+"-") || strings.HasPrefix(dir, expiringTopic+"-")
	return deleted && discard.ReadNote(n.Disk, "/data/"+dir, topic.Partition{}).Reason == discard.TopicAbsent
}
