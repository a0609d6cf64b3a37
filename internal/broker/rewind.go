package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
)

// This file has what a broker does when its log directories show that the metadata has gone back. It keeps serving and stays
// ready, because all brokers may be affected.

const (
	rewindManual = `see "Restored metadata" in docs/recovery.md`

	shortenedListedMax    = 20         // topics in a health report
	skippedProducerIDsMax = 10_000_000 // each thousand takes a metadata record
)

// rewind returns what remains to be done because the metadata has gone back.
func (b *Broker) rewind() ownership.Rewind {
	s := b.applied.latest.Load()
	if s == nil {
		return ownership.Rewind{}
	}
	return s.rewind
}

func (b *Broker) rewindProblems() []string {
	s := b.applied.latest.Load()
	if s == nil {
		return nil
	}
	return slices.Concat(s.problems, b.suspensionProblems())
}

func describeRewind(r ownership.Rewind, img *metadata.Image, c *config.Broker) (list []string) {
	if r.NeedsRecovery() {
		list = append(list, "the log directories were used with newer metadata than the cluster has, so retention and compaction are suspended; "+
			"run gregor cluster recover, and repeat recent changes of configs, ACLs and users; "+rewindManual)
	}
	if len(r.Shortened) == 0 {
		return list
	}
	var commands []string
	for _, name := range slices.Sorted(maps.Keys(r.Shortened))[:min(len(r.Shortened), shortenedListedMax)] {
		lost, current := r.Shortened[name], ownership.RetentionOf(c, img.TopicConfigs(name))
		commands = append(commands, fmt.Sprintf("gregor configs set topic:%s %s", name, strings.Join(lost.ShortenedBy(current), " ")))
		if lost.ReplacedPolicy(current) {
			commands = append(commands, fmt.Sprintf("%s then keeps all records until you choose its policy, which was %s in the lost metadata", name, lost.Policy))
		}
	}
	return append(list, fmt.Sprintf("retention and compaction are suspended, because the metadata has gone back to settings that delete more records; "+
		"topics: %d; to keep the records, run: %s; %s", len(r.Shortened), strings.Join(commands, "; "), rewindManual))
}

// handleRewind logs what the startup has found, and starts to skip the producer IDs that have been used.
func (b *Broker) handleRewind() {
	for _, problem := range b.rewindProblems() {
		b.logger.Error("the cluster metadata has gone back", "err", problem)
	}
	if b.rewind().NeedsRecovery() {
		b.background("producer ID skipping", b.skipProducerIDs)
	}
}

// skipProducerIDs allocates the blocks that the lost metadata had allocated, so that brokers which have not noticed the loss
// do not receive them.
func (b *Broker) skipProducerIDs(ctx context.Context) {
	for ctx.Err() == nil {
		img := b.quorum.Image()
		self, missing := img.Broker(b.logs.NodeID()), b.rewind().NextProducerID-img.NextProducerID
		if self == nil || missing <= 0 || missing > skippedProducerIDsMax {
			return
		}
		first, _, err := b.controller.AllocateProducerIDs(ctx, self.ID, self.Epoch)
		if err != nil {
			backoff.Sleep(ctx, time.Second)
		} else if first >= b.rewind().NextProducerID { // the local image lags
			return
		}
	}
}

// unusedProducerIDs is the source of a broker's producer IDs. A leader would drop the first batches of a reused ID as
// duplicates. Until a recovery, each block is therefore moved to a range that no controller reaches. The range depends on the
// time, because the same backup may be restored again.
type unusedProducerIDs struct{ b *Broker }

// AllocateProducerIDs implements rpc.ProducerIDSource.
func (u unusedProducerIDs) AllocateProducerIDs(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error) {
	const idBits, timeBits = 40, 22
	first, count, err = u.b.controller.AllocateProducerIDs(ctx, broker, brokerEpoch)
	if u.b.rewind().NeedsRecovery() || u.b.replicas.HasStopped() {
		first += (1 + u.b.env.Now().Unix()%(1<<timeBits)) << idBits
	}
	return first, count, err
}
