package undelete

import (
	"math"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// WithDeleted makes the loading of the logs keep those that any of the images keeps. The first call to KeepDeleted then applies the
// latest image to them. logConfig returns the settings of a topic with the given configs.
func WithDeleted(o logdir.LoadOptions, logConfig func(configs map[string]string) commitlog.Config, images ...*metadata.Image) logdir.LoadOptions {
	images = slices.DeleteFunc(images, func(img *metadata.Image) bool { return img == nil || !undeletestate.Used(img) })
	if len(images) == 0 {
		return o
	}
	o.KeepsDeleted = func(id uuid.UUID) bool {
		return slices.ContainsFunc(images, func(img *metadata.Image) bool { return undeletestate.Keeps(img, id) })
	}
	var mu sync.Mutex
	known := map[uuid.UUID]*logdir.MissedDeletion{}
	o.MissedDeletion = func(at logdir.FoundPartition) *logdir.MissedDeletion {
		i := slices.IndexFunc(images, func(img *metadata.Image) bool {
			return undeletestate.MissedDeletion(img, at.TopicID, at.Partition.Topic)
		})
		if i < 0 {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if known[at.TopicID] == nil {
			configs, epoch := lastState(images[i], at.TopicID)
			known[at.TopicID] = &logdir.MissedDeletion{Config: logConfig(configs), LeaderEpoch: epoch}
		}
		return known[at.TopicID]
	}
	return o
}

// lastState returns the configs of a deleted or undeleted topic, and the highest leader epoch that its logs may have.
func lastState(img *metadata.Image, id uuid.UUID) (configs map[string]string, epoch int32) {
	if live := img.TopicByID(id); live != nil {
		return img.TopicConfigs(live.Name), math.MaxInt32 // the replica compares the epochs
	}
	details, err := undeletestate.DetailsOf(img, undeletestate.TopicOf(img, id))
	if err != nil {
		return nil, -1 // so a log that has records is set aside
	}
	for _, p := range details.Partitions {
		epoch = max(epoch, p.LeaderEpoch)
	}
	return details.Configs, epoch
}
