package broker

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// applyUnlessReplaced applies a delta, unless another process has registered with this node.id. The metadata then
// describes that process's replicas. This one must neither lead them, nor truncate or delete its own logs, which may be the
// better copies. If it registers again, it applies the changes that it has skipped.
func (b *Broker) applyUnlessReplaced(d *metadata.Delta) {
	if b.lifecycle != nil && b.lifecycle.Replaced(d.After) {
		if b.applier.skipped.Swap(d.After) == nil {
			b.resignAll()
		}
		return
	}
	if b.applier.skipped.Swap(nil) != nil {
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
