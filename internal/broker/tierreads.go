package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeRemoteReader creates the reader of remote segments. It returns nil without tiered storage.
func (b *Broker) makeRemoteReader(c *config.Broker) *reader.Reader {
	if b.tier == nil {
		return nil
	}
	r := reader.New(b.tier.storage, b.tier.catalog, b.readerSettings(c), b.logger)
	r.CheckPlace = b.tier.gate.CheckPlace
	b.remoteReader.Store(r)
	b.web.Collect(web.RemoteReads(r))
	b.web.Collect(web.TierCache(b.tier.storage))
	b.onStop("remote reads", func(context.Context) error {
		r.Close()
		return nil
	})
	return r
}

// configureRemoteReads applies the current values of the dynamic keys.
func (b *Broker) configureRemoteReads() {
	if r := b.remoteReader.Load(); r != nil {
		r.Configure(b.readerSettings(b.settings.now()))
	}
}

func (b *Broker) readerSettings(c *config.Broker) reader.Settings {
	reads := c.Int("remote.log.reader.threads") + c.Int("remote.log.reader.max.pending.tasks")
	return reader.Settings{
		MaxWait:        c.Milliseconds("remote.fetch.max.wait.ms"),
		LookupTimeout:  c.Milliseconds("remote.list.offsets.request.timeout.ms"),
		BytesPerSecond: c.Long("remote.log.manager.fetch.max.bytes.per.second"),
		Reads:          remoteReadsMax(reads, b.tier.storage.Stats().CacheSize, b.env.Memory()),
	}
}

// remoteReadHealth returns what reads have found out about the tier.
func (b *Broker) remoteReadHealth() reader.Health {
	if r := b.remoteReader.Load(); r != nil {
		return r.Health()
	}
	return reader.Health{}
}

// remoteCorruption returns the corrupt and missing objects that reads have found.
func (b *Broker) remoteCorruption() []reader.Corruption {
	if r := b.remoteReader.Load(); r != nil {
		return r.Corruptions()
	}
	return nil
}
