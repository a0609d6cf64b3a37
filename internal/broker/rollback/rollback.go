package rollback

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

const (
	rollbackManual = `see "Restored metadata" in docs/recovery.md`

	shortenedListedMax    = 20         // topics in a health report
	skippedProducerIDsMax = 10_000_000 // each thousand takes a metadata record
)

// Current returns what remains to be done because the metadata has gone back.
func (tr *Tracker) Current() ownership.Rollback {
	s := tr.latest.Load()
	if s == nil {
		return ownership.Rollback{}
	}
	return s.rollback
}

// Problems describes why retention and compaction are suspended, and the remedies.
func (tr *Tracker) Problems() []problem.Problem {
	s := tr.latest.Load()
	if s == nil {
		return nil
	}
	return slices.Concat(s.problems, tr.suspensionProblems())
}

func describeRollback(r ownership.Rollback, img *metadata.Image, c *config.Broker) (list []problem.Problem) {
	if r.NeedsRecovery() {
		list = append(list, problem.MetadataWentBack.New("the log directories were used with newer metadata than the cluster has, so retention and compaction are suspended",
			"run gregor cluster recover, and repeat recent changes of configs, ACLs and users; "+rollbackManual))
	}
	if len(r.Shortened) == 0 {
		return list
	}
	var commands []string
	for _, name := range slices.Sorted(maps.Keys(r.Shortened))[:min(len(r.Shortened), shortenedListedMax)] {
		lost, current := r.Shortened[name], ownership.RetentionOf(c, img.TopicConfigs(name))
		commands = append(commands, fmt.Sprintf("gregor configs set topic:%s %s", name, strings.Join(lost.ShortenedBy(current), " ")))
		if lost.ReplacedPolicy(current) {
			commands = append(commands, fmt.Sprintf("%s then keeps all records until you choose its policy, which was %s in the lost metadata", name, lost.Configs.Policy()))
		}
	}
	cause := fmt.Sprintf("retention and compaction are suspended, because the metadata has gone back to settings that delete more records; topics: %d", len(r.Shortened))
	return append(list, problem.RetentionWentBack.New(cause, fmt.Sprintf("to keep the records, run: %s; to give them up, run gregor holds accept; %s", strings.Join(commands, "; "), rollbackManual)))
}

// LogProblems logs what Start has found, with the remedies. The caller first tries to recover without an operator.
func (tr *Tracker) LogProblems() {
	for _, p := range tr.Problems() {
		tr.opts.Logger.Error("the cluster metadata has gone back", "err", p.String())
	}
}

// skipProducerIDs allocates the blocks that the lost metadata had allocated, so that brokers which have not noticed the loss
// do not receive them.
func (tr *Tracker) skipProducerIDs(ctx context.Context) {
	for ctx.Err() == nil {
		img := tr.opts.Quorum.Image()
		self, missing := img.Broker(tr.opts.Logs.NodeID()), tr.Current().NextProducerID-img.NextProducerID
		if self == nil || missing <= 0 || missing > skippedProducerIDsMax {
			return
		}
		first, _, err := tr.opts.Controller.AllocateProducerIDs(ctx, self.ID, self.Epoch)
		if err != nil {
			backoff.Sleep(ctx, time.Second)
		} else if first >= tr.Current().NextProducerID { // the local image lags
			return
		}
	}
}

// UnusedProducerIDs is the source of a broker's producer IDs. A leader would drop the first batches of a reused ID as
// duplicates. Until a recovery, each block is therefore moved to a range that no controller reaches. The range depends on the
// time, because the same backup may be restored again.
type UnusedProducerIDs struct {
	Tracker    *Tracker
	Controller rpc.ProducerIDSource
	Replicas   Replicas
	Now        func() time.Time
}

// AllocateProducerIDs implements rpc.ProducerIDSource.
func (u UnusedProducerIDs) AllocateProducerIDs(ctx context.Context, broker int32, brokerEpoch int64) (first int64, count int, err error) {
	const idBits, timeBits = 40, 22
	first, count, err = u.Controller.AllocateProducerIDs(ctx, broker, brokerEpoch)
	if u.Tracker.Current().NeedsRecovery() || len(u.Replicas.StoppedTopics()) > 0 {
		first += (1 + u.Now().Unix()%(1<<timeBits)) << idBits
	}
	return first, count, err
}
