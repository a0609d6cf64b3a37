package registry

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// mirrorProblem says why the registry is read-only while t.Mirror is set.
func mirrorProblem(t host.Topic) problem.Problem {
	return problem.RegistryReadOnly.New(fmt.Sprintf("the schema registry is read-only, because mirror %s copies %s from another cluster", t.Mirror, topic.Schemas),
		"make changes in the source's registry, or promote the mirror first")
}

// progressOf returns what the metadata log should record about a state. The writes in a mirrored topic are not counted, because
// this cluster has not acknowledged them, and they may still be set aside.
func progressOf(t host.Topic, state *store.State) extension.RegistryProgress {
	w := state.Progress()
	if t.Mirror != "" {
		w.Sequence = 0
	}
	return w
}

// failoverGap is how many IDs the registry skips after a failover. The source may have given out IDs whose schemas were not copied,
// and records in other topics may have them.
const failoverGap = 100_000

// skipIDsAfterFailover writes a checkpoint that skips failoverGap IDs, unless the topic has one for the last failover. After a
// write it returns host.ErrNotAppended, so that the caller starts again. While the registry accepts no changes, it does nothing.
func (s *Service) skipIDsAfterFailover(ctx context.Context, t host.Topic, v *view) error {
	if c, _ := v.state.Checkpoint(); t.Failover <= c.Failover || t.Mirror != "" || t.ID.IsZero() || v.lossAt(t) != "" || s.node.MayHaveGoneBack() {
		return nil
	}
	w := t.Progress.Merge(v.state.Progress())
	floor := min(max(w.HighestID, w.HighestOtherID), math.MaxInt32-failoverGap) + failoverGap
	change := v.state.Begin()
	change.SkipIDs(floor, t.Failover)
	return s.skipIDs(ctx, t, v.state, change, floor, "the mirror's source may have given out more before the failover")
}

// copyWait is how long a request waits for a schema that a mirror may be about to copy.
const copyWait = 2 * time.Second

// awaitCopy waits until a mirror has copied the schema with the ID of a call, if that is higher than all known ones. Topics are
// copied independently, so a consumer can see a record before its schema has arrived, and clients do not retry after "not found".
func (s *Service) awaitCopy(ctx context.Context, c *call) {
	id, err := strconv.ParseInt(c.id, 10, 32)
	if t, _ := s.node.Topic(); err != nil || t.Mirror == "" || c.route.flags&timeless == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, copyWait)
	defer cancel()
	for v := s.view.Load(); int64(v.state.HighestID(store.ContextOf(c.subject))) < id; v = s.view.Load() {
		select {
		case <-v.next:
		case <-ctx.Done():
			return
		}
	}
}
