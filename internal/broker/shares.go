package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/share"
)

// makeShares creates the manager of share sessions and share partitions.
func (b *Broker) makeShares(c *config.Broker) {
	b.shares = share.NewManager(share.Options{
		Source: b.shareSource, States: b.shareStates, DeadLetters: b.deadLetters, Metadata: b.quorum.Image, Now: b.env.Now, Logger: b.logger,
		Repairs:     &b.shareStates.RepairLog,
		MaxSessions: c.Int("group.share.max.share.sessions"),
		Settings: func(img *metadata.Image, group string) share.Settings {
			return b.settings.now().ShareDelivery(img.Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: group}))
		},
	})
	b.onStop("share partitions", func(context.Context) error {
		b.shares.Close()
		return nil
	})
}

// shareSource implements share.Options.Source.
func (b *Broker) shareSource(id share.ID) (share.Source, error) {
	if t := b.replicas.TopicByID(id.TopicID); t != nil {
		if p := t.Partition(id.Partition); p != nil {
			return p, nil
		}
	}
	return nil, b.replicas.MissingID(id.TopicID, id.Partition)
}
