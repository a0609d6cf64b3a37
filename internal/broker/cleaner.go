package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// makeCleaner creates the log cleaner. It must exist before the log manager, which notifies it of changes to logs. It
// starts to clean only after the logs are loaded.
func (b *Broker) makeCleaner(c *config.Broker) {
	b.cleaner = cleaner.NewManager(cleaner.ManagerOptions{
		FS: b.fs, Config: b.pools.CleanerConfig(c), Random: b.env.Random("keys of the cleaner"), Logger: b.logger,
		OutOfSync: b.outOfSync, Holds: b.isHeld,
	})
}

// outOfSync returns the replicas for which compaction keeps tombstones. A broker whose standing is not current may
// have a stale ISR, so it counts itself. The cleaner starts after the parts that are used here.
func (b *Broker) outOfSync(p topic.Partition) []int32 {
	lagging := b.replicas.OutOfSync(p)
	if len(lagging) == 0 && !b.standing().Current {
		return []int32{b.logs.NodeID()}
	}
	return lagging
}

func (b *Broker) startCleaner() {
	b.configureReadsAndCleaner()
	b.cleaner.Start(b.logs)
	b.started.OnStop("cleaner", func(context.Context) error {
		b.cleaner.Close()
		return nil
	})
	if b.isReadOnly() { // the cleaner stays suspended, and these routes change logs
		return
	}
	b.web.HandleCompaction(b.cleaner, b.deleted.AllowCompaction)
	b.web.HandleTransactions(b.logs.Place)
}
