package rebuild

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/parallel"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// catalogTimeout limits the wait for the replay of a partition's metadata.
const catalogTimeout = time.Minute

var errChanged = errors.New("the partition's leader or config has changed, or the leader has lost contact with the controller")

// A partition is the rebuild of one tiered partition on its leader.
type partition struct {
	*job
	id      remote.Partition
	replica tier.Replica
	epoch   int32
	log     *commitlog.Log
	pool    *parallel.Pool
	result  extension.RebuiltPartition
}

// attachAll rebuilds the tiered partitions that this broker leads.
func (j *job) attachAll(ctx context.Context) error {
	tiered, pool := j.Manager.TieredTopics(), parallel.NewPool()
	for _, count := range tiered {
		j.report.Total += count
	}
	var list []*partition
	j.Cluster.Replicas(func(r tier.Replica) {
		epoch, leads := r.LeaderEpoch()
		if leads && tiered[r.TopicID()] > 0 {
			id := remote.Partition{Topic: r.ID().Topic, TopicID: r.TopicID(), Index: r.ID().Partition}
			list = append(list, &partition{job: j, id: id, replica: r, epoch: epoch, pool: pool})
		}
	})
	j.report.Partitions = make([]extension.RebuiltPartition, len(list))
	pool.Each(len(list), func(i int) {
		p := list[i]
		p.result = extension.RebuiltPartition{Topic: p.id.Topic, Partition: p.id.Index, Skipped: map[string]int{}}
		if err := p.rebuild(ctx); err != nil {
			p.result.Error, p.result.Added, p.result.Expired = err.Error(), 0, 0
		}
		p.confirmMissing(ctx)
		j.report.Partitions[i] = p.result
	})
	return ctx.Err()
}

func (p *partition) rebuild(ctx context.Context) (err error) {
	p.log, err = p.replica.Log()
	if err != nil || !p.log.Tiered() {
		return err
	}
	list, err := p.survey(ctx)
	if err != nil {
		return err
	}
	own := p.log.Epochs() // before the offsets, because raising the log start offset shortens them
	lacking := tier.LackingEpochs(p.log, p.epoch, segmentsOf(list))
	epochs := slices.CompactFunc(slices.Concat(lacking, own), func(a, b checkpoint.EpochEntry) bool { return a.Epoch == b.Epoch })
	o := p.log.Offsets()
	x := extent{catalog.LogEpochs{Epochs: epochs, End: o.End}, o.LogStart, o.LocalStart(), p.epoch}
	x.place(list)
	if err := p.compare(ctx, list, x); err != nil {
		return err
	}
	p.result.Conflicts, p.result.Missing = x.choose(list)
	added := p.count(list)
	if p.order.DryRun {
		return nil
	}
	if err := p.unchanged(); err != nil {
		return err
	}
	waits, _ := p.replica.AwaitsTier() // the manager then takes the epochs from the catalog, with the producer state
	if len(lacking) > 0 && len(p.result.Conflicts)+len(p.result.Missing) == 0 && !waits {
		if err := p.log.AddRemoteEpochs(lacking); err != nil {
			return err
		}
	}
	if err := p.attach(ctx, added); err != nil {
		return err
	}
	return p.recordDeletions(ctx, list)
}

// recordDeletions starts the deletion of the known segments below the log start offset. If the catalog has lost the
// records of their deletion, their missing objects make the tier look like a partial copy, which freezes retention.
func (p *partition) recordDeletions(ctx context.Context, list []*candidate) error {
	for _, c := range list {
		if !c.known || c.skipped != skippedDeleted {
			continue
		}
		err := p.awaitLogStart(ctx, c.End+1)
		if err == nil {
			err = p.Catalog.Update(ctx, &c.Segment, remote.DeleteStarted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitLogStart waits until no in-sync or eligible replica offers the records before an offset. A new leader learns that from the
// first fetches of its followers.
func (p *partition) awaitLogStart(ctx context.Context, offset int64) error {
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	err := backoff.Retry(ctx, backoff.Exponential(10*time.Millisecond, time.Second), func() bool {
		replicated, err := p.replica.AdvanceLogStart(p.epoch, offset)
		return err == nil && replicated >= offset || p.unchanged() != nil
	})
	if err != nil {
		return fmt.Errorf("the in-sync and eligible replicas have not moved their log start to %d; repeat the command: %w", offset, err)
	}
	return p.unchanged()
}

// confirmMissing replaces the missing ranges with an error unless the store is the cluster's tier, because the operator may
// give those ranges up.
func (p *partition) confirmMissing(ctx context.Context) {
	if len(p.result.Missing) == 0 {
		return
	}
	if err := p.Gate.CheckPlace(ctx); err != nil {
		p.result.Missing, p.result.Error = nil, fmt.Sprintf("cannot tell whether segments are missing: %v", err)
	}
}

// count fills in the numbers of the result, and returns the segments to add.
func (p *partition) count(list []*candidate) (added []remote.Segment) {
	config, now := p.log.Config(), p.Now().UnixMilli()
	for _, c := range list {
		switch {
		case c.known:
			p.result.Known++
		case c.skipped != "":
			p.result.Skipped[c.skipped]++
		default:
			added = append(added, c.Segment)
			expiresByTime := config.Delete && config.RetentionMs >= 0
			if expiresByTime && c.MaxTimestamp >= 0 && now-c.MaxTimestamp > config.RetentionMs {
				p.result.Expired++
			}
		}
	}
	p.result.Added = len(added)
	return added
}

// attach records the segments. If the metadata partition has lost records, it also records the known segments, which
// may exist only in this broker's memory.
func (p *partition) attach(ctx context.Context, segments []remote.Segment) error {
	view, home := p.Catalog.Peek(p.id)
	if slices.Contains(p.order.Affected, home) {
		segments = slices.AppendSeq(segments, view.All())
	}
	start := p.log.Offsets().LogStart
	segments = slices.DeleteFunc(segments, func(s remote.Segment) bool { return s.State != remote.CopyFinished || s.End < start })
	err := p.Catalog.Attach(ctx, p.id, segments, p.unchanged)
	if err == nil && p.result.Added > 0 {
		p.Logger.Info("remote log metadata rebuilt from the bucket", "partition", p.id, "segments", p.result.Added)
	}
	return err
}

// unchanged returns an error unless the log on which the choice of segments rests is still the partition's log.
func (p *partition) unchanged() error {
	epoch, leads := p.replica.LeaderEpoch()
	stillLeads := leads && epoch == p.epoch
	if !stillLeads || !p.log.Tiered() || p.Cluster.Holds().Stops(hold.DeleteRemote, hold.AnyTopic) {
		return errChanged
	}
	return nil
}

// view returns the current metadata. A dry run does not wait for a replay that a corrupt batch may have stopped.
func (p *partition) view(ctx context.Context) (*catalog.View, error) {
	view, home := p.Catalog.Peek(p.id)
	if p.order.DryRun && slices.Contains(p.order.Affected, home) {
		return view, nil
	}
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	return p.Catalog.Await(ctx, p.id)
}
