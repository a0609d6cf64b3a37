package tiering

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/internal/web"
)

// MakeReader creates the reader of remote segments. It returns nil without tiered storage.
func (ts *Tier) MakeReader(c *config.Broker) *reader.Reader {
	if ts == nil {
		return nil
	}
	r := reader.New(ts.Storage, ts.catalog, ts.readerSettings(c), ts.opts.Logger)
	r.CheckPlace = ts.Gate.CheckPlace
	ts.remoteReader.Store(r)
	ts.opts.Web.Collect(web.RemoteReads(r))
	ts.opts.Web.Collect(web.TierCache(ts.Storage))
	ts.opts.Started.OnStop("remote reads", func(context.Context) error {
		r.Close()
		return nil
	})
	return r
}

// ConfigureReads applies the current heap limit and the current values of the dynamic keys.
func (ts *Tier) ConfigureReads() {
	r := ts.Reader()
	if r == nil {
		return
	}
	c := ts.opts.Settings.Now()
	if t := c.Tier(); t != nil && t.CacheSize == 0 {
		ts.Storage.SetCacheSize(budget.TierCacheShare.Of(ts.opts.Pools.Heap()))
	}
	r.Configure(ts.readerSettings(c))
}

func (ts *Tier) readerSettings(c *config.Broker) reader.Settings {
	reads := c.Int("remote.log.reader.threads") + c.Int("remote.log.reader.max.pending.tasks")
	return reader.Settings{
		MaxWait:        c.Milliseconds("remote.fetch.max.wait.ms"),
		LookupTimeout:  c.Milliseconds("remote.list.offsets.request.timeout.ms"),
		BytesPerSecond: c.Long("remote.log.manager.fetch.max.bytes.per.second"),
		Reads:          budget.RemoteReadsMax(reads, ts.Storage.Stats().CacheSize, ts.opts.Pools.Heap()),
		ReadBytes:      budget.TierCacheShare.Of(ts.opts.Pools.Heap()) / 4,
	}
}

// ReadHealth returns what reads have found out about the tier.
func (ts *Tier) ReadHealth() reader.Health {
	if r := ts.Reader(); r != nil {
		return r.Health()
	}
	return reader.Health{}
}

// Corruptions returns the corrupt and missing objects that reads have found.
func (ts *Tier) Corruptions() []reader.Corruption {
	if r := ts.Reader(); r != nil {
		return r.Corruptions()
	}
	return nil
}

// FollowOptions returns the followers' access to remote storage, or nil without tiered storage.
func (ts *Tier) FollowOptions() *replica.FollowTier {
	if ts == nil {
		return nil
	}
	return &replica.FollowTier{
		StateAfter:   tier.States{Catalog: ts.catalog, Gate: ts.Gate, Storage: ts.Storage}.After,
		SkipUploaded: func() bool { return ts.opts.Settings.Now().Bool("follower.fetch.last.tiered.offset.enable") },
	}
}

// Reader returns the reader of remote segments. It is nil without tiered storage, and before MakeReader.
func (ts *Tier) Reader() *reader.Reader {
	if ts == nil {
		return nil
	}
	return ts.remoteReader.Load()
}
