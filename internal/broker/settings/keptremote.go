package settings

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A log whose stored log start offset is below its first segment has had remote records. If the metadata neither tiers its
// topic nor asks for their deletion, the config may be lost. The topic's logs then keep their log start offsets, and
// neither upload nor expire records, until one of the two configs is set or the tier turns out to have no segments.

// FindRemoteRecords finds such topics. It must run before the logs are loaded, which also reports unreadable files.
func (s *Settings) FindRemoteRecords(fsys vfs.FS, img *metadata.Image) {
	found := map[uuid.UUID][]remote.Partition{}
	for _, dir := range s.logs.OnlineDataDirs() {
		starts, _ := checkpoint.ReadOffsets(fsys, filepath.Join(dir, checkpoint.LogStartOffsets))
		own, _ := checkpoint.ReadLogStarts(fsys, filepath.Join(dir, checkpoint.LogStarts))
		for p, entry := range own.Entries {
			starts[p] = entry.Offset
		}
		for p, start := range starts {
			t := img.Topic(p.Topic)
			if t == nil || topic.IsBrokerState(t.Name) || s.decidesTiering(img, t) {
				continue
			}
			first, _ := checkpoint.FirstSegment(fsys, filepath.Join(dir, p.String()))
			if start < first {
				found[t.ID] = append(found[t.ID], remote.Partition{Topic: t.Name, TopicID: t.ID, Index: p.Partition})
			}
		}
	}
	for id, partitions := range found {
		s.keptRemote.Store(id, partitions)
	}
}

// decidesTiering reports whether a topic's configs say what becomes of its remote records.
func (s *Settings) decidesTiering(img *metadata.Image, t *metadata.Topic) bool {
	c := s.Now().Topic(img.TopicConfigs(t.Name))
	return c.Tiered() || c.Bool("remote.log.delete.on.disable")
}

// keepingRemote returns the configuration for a log of t, which is c unless FindRemoteRecords has found the topic.
func (s *Settings) keepingRemote(t *metadata.Topic, c commitlog.Config) commitlog.Config {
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
func (s *Settings) forgetDecided(img *metadata.Image) {
	for id := range s.keptRemote.Range {
		t := img.TopicByID(id.(uuid.UUID))
		if t == nil || s.decidesTiering(img, t) {
			s.keptRemote.Delete(id)
		}
	}
}

// KeptRemote yields the topics that FindRemoteRecords has found and that are still undecided, with their partitions.
func (s *Settings) KeptRemote(yield func(uuid.UUID, []remote.Partition) bool) {
	s.keptRemote.Range(func(id, partitions any) bool { return yield(id.(uuid.UUID), partitions.([]remote.Partition)) })
}

// ReleaseKept gives the logs of such a topic the configuration in the current metadata.
func (s *Settings) ReleaseKept(id uuid.UUID, image func() *metadata.Image) {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	s.keptRemote.Delete(id)
	img := image()
	s.configureTopicLocked(img, img.TopicByID(id))
}

// KeepTiered keeps the topics tiered whose remote.storage.enable=true was lost when the metadata went back. It must run
// before the logs are loaded, because a log that is not tiered moves its log start offset past its remote records.
func (s *Settings) KeepTiered(r ownership.Rollback) { s.rollback.Store(&r) }

// UpdateLostTiering gives the topics that r no longer covers the configuration that the metadata has.
func (s *Settings) UpdateLostTiering(img *metadata.Image, r ownership.Rollback) {
	before := s.rollback.Load()
	if before == nil {
		return
	}
	s.forgetDecided(img)
	s.rollback.Store(&r)
	for name, lost := range before.Shortened {
		if lost.Tiered && !r.Shortened[name].Tiered {
			s.ConfigureTopic(img, img.Topic(name))
		}
	}
}

// wasTiered reports whether a topic was tiered in metadata that is lost, and its settings have not been restored yet.
func (s *Settings) wasTiered(topicName string) bool {
	r := s.rollback.Load()
	return r != nil && r.Shortened[topicName].Tiered
}
