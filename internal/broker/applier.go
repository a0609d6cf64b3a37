package broker

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// image returns the metadata that clients are served with.
func (b *Broker) image() *metadata.Image {
	if img := cmp.Or(b.applier.Ahead(), b.skipped.Load()); img != nil {
		return img
	}
	return b.replicas.Image()
}

// onStall ends the wait for a metadata change when a disk has stalled. A standalone node always waits, because its responses promise that a change is in
// effect and no other node depends on it.
func (b *Broker) onStall() <-chan struct{} {
	if !b.mode.Clustered() {
		return nil
	}
	return b.disks.OnStall()
}

// applyUnlessReplaced applies a delta, unless another process has registered with this node.id. The metadata then
// describes that process's replicas. This one must neither lead them, nor truncate or delete its own logs, which may be the
// better copies. If it registers again, it applies the changes that it has skipped.
func (b *Broker) applyUnlessReplaced(d *metadata.Delta) {
	if b.lifecycle != nil && b.lifecycle.Replaced(d.After) {
		if b.skipped.Swap(d.After) == nil {
			b.resignAll()
		}
		return
	}
	if b.skipped.Swap(nil) != nil {
		d = metadata.Diff(b.replicas.Image(), d.After)
	}
	b.apply(d)
}

// resignAll ends all leaderships of this process, because its registration has ended.
func (b *Broker) resignAll() {
	b.replicas.Partitions(func(p *replica.Partition) {
		if s := p.State(); s.Leading {
			b.replicas.Resign(p.ID(), p.TopicID(), s.LeaderEpoch)
		}
	})
}
