package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// makeCleaner creates the log cleaner. It must exist before the log manager, which notifies it of changes to logs. It
// starts to clean only after the logs are loaded.
func (b *Broker) makeCleaner(c *config.Broker) {
	b.cleaner = cleaner.NewManager(cleaner.ManagerOptions{
		FS: b.fs, Config: b.cleanerConfig(c), Random: b.env.Random("keys of the cleaner"), Logger: b.logger,
		OutOfSync: b.outOfSync, Suspended: b.metadataOutdated,
	})
}

// cleanerConfig returns the cleaner's settings within the memory limit. It warns once about each configured buffer size
// that does not fit.
func (b *Broker) cleanerConfig(c *config.Broker) cleaner.Config {
	settings := cleaner.BrokerConfig(c)
	configured := settings.DedupeBytes
	settings.DedupeBytes = offsetMapBytes(c, b.env.Memory())
	previous := b.pools.dedupeConfigured.Swap(configured)
	if configured != previous && configured > settings.DedupeBytes && c.IsSet(dedupeBufferKey) {
		b.logger.Warn(dedupeBufferKey+" is reduced to half of the heap limit; lower it, or give the broker more memory",
			"configured", configured, "used", settings.DedupeBytes)
	}
	return settings
}

// outOfSync returns the replicas for which compaction keeps tombstones. A broker whose standing is not current may
// have an outdated ISR, so it counts itself. The cleaner starts after the parts that are used here.
func (b *Broker) outOfSync(p topic.Partition) []int32 {
	lagging := b.replicas.OutOfSync(p)
	if len(lagging) == 0 && !b.standing().Current {
		return []int32{b.logs.NodeID()}
	}
	return lagging
}

func (b *Broker) startCleaner() {
	b.cleaner.Reconfigure(b.cleanerConfig(b.settings.now()))
	b.cleaner.Start(b.logs)
	b.onStop("cleaner", func(context.Context) error {
		b.cleaner.Close()
		return nil
	})
	b.web.HandleCompaction(b.cleaner)
	b.web.HandleTransactions(b.logs.Place)
}
