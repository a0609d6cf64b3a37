package broker

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
)

// findLostTiering keeps the topics tiered whose remote.storage.enable=true was lost when the metadata went back. It must run
// before the logs are loaded, because a log that is not tiered moves its log start offset past its remote records.
func (b *Broker) findLostTiering(img *metadata.Image) {
	if b.tier == nil {
		return
	}
	b.findRemoteRecords(img)
	var stored []*ownership.Applied
	for _, dir := range b.onlineDataDirs() {
		if a, err := readApplied(b.fs, dir); err == nil { // checkApplied reports the error
			stored = append(stored, a)
		}
	}
	topics := map[string]bool{}
	for t := range img.Topics() {
		topics[t.Name] = true
	}
	b.settings.rewind.Store(new(ownership.FindRewind(stored, topics, img, b.quorum.Ancestry(), b.settings.now())))
}

// updateLostTiering gives the topics that r no longer covers the configuration that the metadata has.
func (b *Broker) updateLostTiering(img *metadata.Image, r ownership.Rewind) {
	before := b.settings.rewind.Load()
	if before == nil {
		return
	}
	b.settings.forgetDecided(img)
	b.settings.rewind.Store(&r)
	for name, lost := range before.Shortened {
		if lost.Tiered && !r.Shortened[name].Tiered {
			b.configureTopic(img, img.Topic(name))
		}
	}
}

// wasTiered reports whether a topic was tiered in metadata that is lost, and its settings have not been restored yet.
func (s *settings) wasTiered(topicName string) bool {
	r := s.rewind.Load()
	return r != nil && r.Shortened[topicName].Tiered
}
