package undelete

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
)

// checkRemote returns warnings about the remote records of a deleted topic. Apache Kafka and earlier releases delete them during
// the grace period, and the local logs do not show that.
func (k *Keeper) checkRemote(t *undeletestate.Topic, surveys []undeletestate.Survey) (warnings []string) {
	if !t.Tiered {
		return nil
	}
	starts := map[int32]int64{}
	for _, s := range surveys {
		for _, log := range s.Logs {
			starts[log.Partition] = max(starts[log.Partition], log.Start)
		}
	}
	var lost []string
	for n := range int32(t.Partitions) {
		end, err := k.o.RemoteDeleted(t.Name, t.ID, n)
		if err != nil {
			return []string{fmt.Sprintf("cannot check that the topic's remote segments still exist: %v", err)}
		}
		if end > starts[n] {
			lost = append(lost, fmt.Sprintf("offsets %d to %d of partition %d", starts[n], end-1, n))
		}
	}
	if lost == nil {
		return nil
	}
	return []string{fmt.Sprintf("the tier has deleted records of %d partitions since the deletion, such as the %s; they are counted, "+
		"but lost unless a local segment has them", len(lost), lost[0])}
}
