package controller

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A drain is an operator's intent to empty a broker. Kafka's cordon cannot express it, because only a running broker
// can be cordoned, and only since metadata.version 4.3. Unlike a cordon, a drain rejects nothing: it only steers the
// choice of brokers.
type drain struct {
	Epoch int64 `json:"epoch"` // of the broker when it last had replicas
}

var drainTable = metadata.Table[drain]{Resource: MovesResource, Prefix: extension.DrainedKeyPrefix}

func drainKey(broker int32) string { return extension.DrainedKeyPrefix + strconv.Itoa(int(broker)) }

func isDrained(img *metadata.Image, broker int32) bool {
	return img.Configs(MovesResource)[drainKey(broker)] != ""
}

// DrainedBrokers lists the registered brokers that are drained.
func DrainedBrokers(img *metadata.Image) []extension.DrainedBroker {
	list := []extension.DrainedBroker{}
	for _, b := range img.Brokers() {
		if d := drainTable.Get(img, drainKey(b.ID)); d != nil {
			list = append(list, extension.DrainedBroker{ID: b.ID, Restarted: d.Epoch != b.Epoch})
		}
	}
	return list
}

// ChangeDrains marks brokers as drained, or ends that. It ignores those that are not registered, because they get no
// replicas anyway.
func (c *Controller) ChangeDrains(ctx context.Context, change extension.DrainChange) error {
	_, err := c.decide(ctx, false, func(img *metadata.Image, _ decisionContext) ([]metadata.Record, struct{}, error) {
		if !change.Drained {
			return endDrains(img, change.Brokers), struct{}{}, nil
		}
		return beginDrains(img, change.Brokers), struct{}{}, nil
	})
	return err
}

func beginDrains(img *metadata.Image, brokers []int32) (records []metadata.Record) {
	for _, id := range union(brokers, nil) {
		if b := img.Broker(id); b != nil {
			records = append(records, drainRecord(id, b.Epoch))
		}
	}
	return records
}

func drainRecord(broker int32, epoch int64) metadata.Record {
	text, _ := json.Marshal(drain{Epoch: epoch}) // cannot fail for this type
	return setConfig(MovesResource, drainKey(broker), string(text))
}

// continueDrain returns the records for a broker that registers with a new epoch. A restart before it is empty is a
// crash in the middle of its drain, and not the maintenance for which it was drained.
func continueDrain(img *metadata.Image, broker int32, epoch int64) []metadata.Record {
	if !isDrained(img, broker) || img.ReplicaCounts(broker).Replicas == 0 {
		return nil
	}
	return []metadata.Record{drainRecord(broker, epoch)}
}

func endDrains(img *metadata.Image, brokers []int32) (records []metadata.Record) {
	for _, id := range union(brokers, nil) {
		if isDrained(img, id) {
			records = append(records, setConfig(MovesResource, drainKey(id), ""))
		}
	}
	return records
}

// wantedAgain returns the brokers that an operator's reassignment gives a partition to, or lets keep one that they were
// about to lose. That contradicts a drain of them, and is the newer intent.
func wantedAgain(p *metadata.Partition, a Reassignment) []int32 {
	if a.Replicas == nil {
		return slices.Clone(p.RemovingReplicas)
	}
	return exclude(a.Replicas, targetReplicas(p))
}
