package group

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/scratch"
)

// pools recycle the memory that commits and fetches need for each offset.
var pools struct {
	values  scratch.Pool[offset]
	records scratch.Pool[coordinator.Record]
	bytes   scratch.Pool[byte]
	fetched scratch.Pool[PartitionOffset]
}

// protocolBytes is the memory of a Protocol without its name and metadata.
const protocolBytes = 64

// LargeMemberBytes returns the memory of the protocols of those members of classic groups that have more than atLeast
// bytes of them. A member keeps its protocols even if they are too large to be written to the log. Shards that this
// broker does not serve at the moment are skipped.
func (c *Coordinator) LargeMemberBytes(ctx context.Context, atLeast int64) (total int64) {
	for _, p := range c.runtime.Partitions() {
		ofShard, err := call(ctx, c, p, coordinator.Shared, func(s *Shard, _ *coordinator.Step, reply func(int64)) {
			reply(s.largeMemberBytes(atLeast))
		})
		if err == nil {
			total += ofShard
		}
	}
	return total
}

func (s *Shard) largeMemberBytes(atLeast int64) (total int64) {
	for _, g := range s.groups {
		for _, m := range g.members {
			var size int64
			for _, p := range m.protocols {
				size += int64(protocolBytes + len(p.Name) + len(p.Metadata))
			}
			if size > atLeast {
				total += size
			}
		}
	}
	return total
}
