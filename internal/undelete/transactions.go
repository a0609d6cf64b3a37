package undelete

import (
	"context"
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// RecordOutcome stores the outcome of a transaction for the deleted topics that have the names of its partitions, because they
// do not get its marker. The coordinator must call it with the image by which it sends the markers. After an error it must try
// again with a newer image, and must not complete the transaction.
func (k *Keeper) RecordOutcome(ctx context.Context, img *metadata.Image, producerID int64, committed bool, partitions []topic.Partition) error {
	if !undeletestate.Used(img) {
		return nil
	}
	deleted := k.listOf(img).byName
	var done map[string]bool
	for _, p := range partitions {
		if deleted[p.Topic] == nil || done[p.Topic] {
			continue
		}
		if done == nil {
			done = map[string]bool{}
		}
		done[p.Topic] = true
		for _, t := range deleted[p.Topic] {
			if err := k.recordOutcome(ctx, img, t, producerID, committed); err != nil {
				return fmt.Errorf("record the outcome for the deleted topic %s: %w", t.Name, err)
			}
		}
	}
	return nil
}

func (k *Keeper) recordOutcome(ctx context.Context, img *metadata.Image, t *undeletestate.Topic, producerID int64, committed bool) error {
	if !undeletestate.OutcomesOf(img, t.ID).Wants(producerID) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	result, err := k.change(ctx, undeletestate.Change{Kind: undeletestate.EndTransaction, ID: t.ID, Deletion: t.Deletion, ProducerID: producerID, Committed: committed})
	switch {
	case errors.Is(err, rpc.ErrNoUndelete): // waiting would stop the producer until an upgrade
		k.o.Logger.Warn("cannot record the outcome of a transaction for a deleted topic; if that is undeleted, the transaction may stay open in it",
			"topic", t.Name, "producer", producerID, "committed", committed, "err", err)
		return nil
	case err == nil && result.Unlisted:
		return errors.New("the topic has just been undeleted or purged")
	}
	return err
}
