package replica

import (
	"github.com/gregor-kafka/gregor/internal/purgatory"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// LeaderLog returns the log and the leader epoch if this broker leads the partition. It takes no lock.
func (p *Partition) LeaderLog() (*commitlog.Log, int32, error) {
	log, s, err := p.leading(NoEpoch)
	return log, s.LeaderEpoch, err
}

// WatchReads signals op whenever a waiting fetch would be woken: when readers can see more records, and when the
// partition's state changes.
func (p *Partition) WatchReads(op *purgatory.Operation) { op.Watch(&p.fetches) }
