package broker

import (
	"context"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A log whose stored log start offset is below its first segment has had remote records. If the metadata neither tiers its
// topic nor asks for their deletion, the config may be lost. The topic's logs then keep their log start offsets, and
// neither upload nor expire records, until one of the two configs is set or the tier turns out to have no segments.

// findRemoteRecords finds such topics. It must run before the logs are loaded, which also reports unreadable files.
func (b *Broker) findRemoteRecords(img *metadata.Image) {
	found := map[uuid.UUID][]remote.Partition{}
	for _, dir := range b.onlineDataDirs() {
		starts, _ := checkpoint.ReadOffsets(b.fs, filepath.Join(dir, checkpoint.LogStartOffsets))
		own, _ := checkpoint.ReadLogStarts(b.fs, filepath.Join(dir, checkpoint.LogStarts))
		for p, entry := range own.Entries {
			starts[p] = entry.Offset
		}
		for p, start := range starts {
			t := img.Topic(p.Topic)
			if t == nil || topic.IsInternal(t.Name) || t.Name == topic.RemoteLogMetadata || b.settings.decidesTiering(img, t) {
				continue
			}
			first, _ := checkpoint.FirstSegment(b.fs, filepath.Join(dir, p.String()))
			if start < first {
				found[t.ID] = append(found[t.ID], remote.Partition{Topic: t.Name, TopicID: t.ID, Index: p.Partition})
			}
		}
	}
	for id, partitions := range found {
		b.settings.keptRemote.Store(id, partitions)
	}
}

// decidesTiering reports whether a topic's configs say what becomes of its remote records.
func (s *settings) decidesTiering(img *metadata.Image, t *metadata.Topic) bool {
	c := s.now().Topic(img.TopicConfigs(t.Name))
	return c.Tiered() || c.Bool("remote.log.delete.on.disable")
}

// keepingRemote returns the configuration for a log of t, which is c unless findRemoteRecords has found the topic.
func (s *settings) keepingRemote(t *metadata.Topic, c commitlog.Config) commitlog.Config {
	if t == nil || c.Tiered || c.DeleteOnDisable {
		return c
	}
	_, kept := s.keptRemote.Load(t.ID)
	if kept {
		c.Tiered, c.CopyDisabled, c.RetentionMs, c.RetentionBytes = true, true, -1, -1
	}
	return c
}

// forgetDecided ends the special treatment of the topics that are deleted or have one of the two configs.
func (s *settings) forgetDecided(img *metadata.Image) {
	for id := range s.keptRemote.Range {
		t := img.TopicByID(id.(uuid.UUID))
		if t == nil || s.decidesTiering(img, t) {
			s.keptRemote.Delete(id)
		}
	}
}

// verifyRemoteRecords ends the special treatment of the topics without segments in the tier. Their stored log start offset
// was outdated, as after a crash, or tiering was switched off while this broker was down.
func (b *Broker) verifyRemoteRecords(ctx context.Context) {
	for id, partitions := range b.settings.keptRemote.Range {
		var found bool
		err := backoff.Retry(ctx, backoff.Exponential(100*time.Millisecond, 15*time.Second), func() bool {
			var err error // health reports the topic, and the failure of the store or the gate
			found, err = b.hasRemoteSegments(ctx, partitions.([]remote.Partition))
			return err == nil
		})
		if err == nil && !found {
			b.settings.configuring.Lock()
			b.settings.keptRemote.Delete(id)
			img := b.quorum.Image()
			b.configureTopicLocked(img, img.TopicByID(id.(uuid.UUID)))
			b.settings.configuring.Unlock()
		}
	}
}

// hasRemoteSegments lists the tier, because __remote_log_metadata may have been lost with the config.
func (b *Broker) hasRemoteSegments(ctx context.Context, partitions []remote.Partition) (found bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	place := b.tier.gate.Place()
	for _, p := range partitions {
		err := b.tier.storage.ListPartition(ctx, p, func(remote.Listed) error {
			found = true
			return nil
		})
		if err != nil || found {
			return found, err
		}
	}
	if b.quorum.Image().Topic(topic.RemoteLogMetadata) == nil {
		return false, nil // the gate verifies nothing without that topic
	}
	err := b.tier.gate.Check(ctx, owner.Upload)
	if err == nil && b.tier.gate.Place() != place {
		err = owner.ErrFrozen // the listing may be that of another place
	}
	return false, err
}
