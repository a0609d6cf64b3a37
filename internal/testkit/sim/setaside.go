package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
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
				if strings.HasSuffix(e.Name(), "-stray") && !n.keepsDeletedTopic(e.Name()) && !n.cannotCompare(e.Name()) {
					return fmt.Errorf("node %d has set aside %s", n.id, e.Name())
				}
			}
		}
		return nil
	})
}

// cannotCompare reports whether the node lacks the evidence that a directory is redundant, and so must keep it. That is so
// for records from before a best-log election, because the winner's disk could have been an old one.
func (n *node) cannotCompare(dir string) bool {
	e := discard.ReadEntry(n.Disk, "/data/"+dir, discard.ReadNote(n.Disk, "/data/"+dir, topic.Partition{}))
	lastEpoch := int32(-1)
	for b, err := range e.Batches() {
		if err != nil {
			return false
		}
		lastEpoch = max(lastEpoch, b.LeaderEpoch())
	}
	p := n.broker().Quorum().Image().Partition(e.ID())
	return p != nil && lastEpoch >= 0 && !p.CleanSince(lastEpoch)
}

// keepsDeletedTopic reports whether a directory belongs to a topic that the run has deleted, and whose deletion the node
// has missed. Without the record of the deletion, the node must keep the directory. That does not make it unhealthy.
func (n *node) keepsDeletedTopic(dir string) bool {
	deleted := strings.HasPrefix(dir, recreatedTopic+"-") || strings.HasPrefix(dir, expiringTopic+"-")
	return deleted && discard.ReadNote(n.Disk, "/data/"+dir, topic.Partition{}).Reason == discard.TopicAbsent
}
