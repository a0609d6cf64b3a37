package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/undelete"
)

// gracePeriod returns how long this broker offers to keep deleted topics, or 0.
func (b *Broker) gracePeriod(c *config.Broker) time.Duration {
	switch {
	case c.IsSet("gregor.undelete.grace.ms"):
	case !b.process.KeepDeletedTopics:
		return 0
	case c.IsSet(undeletestate.BrokerDelayKey):
		return c.Milliseconds(undeletestate.BrokerDelayKey)
	}
	return c.Milliseconds(undeletestate.GraceKey)
}

// makeKeeper creates the keeper of deleted topics. A broker without a grace period needs one too, because it may have had one.
func (b *Broker) makeKeeper(context.Context, *config.Broker) error {
	b.deleted = undelete.NewKeeper(undelete.Options{
		NodeID: b.logs.NodeID(), Logs: b.logs, Settings: b.settings, Authorizer: b.channels.Authorizer, Controller: b.controller,
		Peers:         b.links.NewQueryPeers("undelete", "connections for undeletes"),
		RemoteDeleted: b.tier.DeletedEnd, RemoteExpired: b.tier.ExpiredUnder, StoreFormer: b.rollback.Store,
		Replica: func(p topic.Partition) (*replica.Partition, error) { return b.replicas.Partition(p) },
		Holds:   b.isHeld, Now: b.env.Now, Logger: b.logger, RecordChanges: b.changes.Record,
	})
	b.settings.UseFormer(b.deleted)
	return nil
}

// loadFormer compares the retention settings with those that the log directories were last used with.
func (b *Broker) loadFormer(c *config.Broker, last *ownership.Applied) {
	// A restore stores the defaults of its source itself, and a read-only broker deletes nothing.
	restored, _ := checkpoint.ReadRestoreNote(b.fs, c.MetadataLogDir())
	foreign := last == nil && restored == nil && !b.isReadOnly()
	b.deleted.LoadFormer(b.quorum.Image(), last, foreign)
}

// serveDeleted serves the commands about deleted topics.
func (b *Broker) serveDeleted(ctx context.Context, by security.Caller, r undeletion.Request) undeletion.Response {
	if b.isReadOnly() {
		return undeletion.Response{Error: "this broker is read-only (gregor serve --read-only), and does not serve deleted topics"}
	}
	return b.deleted.Serve(ctx, by, r)
}

// withDeleted makes the loading of the logs keep those of deleted topics, according to img and to the image that the ownership
// check has used.
func (b *Broker) withDeleted(img *metadata.Image, o logdir.LoadOptions) logdir.LoadOptions {
	logConfig := func(configs map[string]string) commitlog.Config {
		return logdir.LogConfig(b.settings.Now().Topic(configs))
	}
	return undelete.WithDeleted(o, logConfig, img, b.dirs.Result.Image)
}
