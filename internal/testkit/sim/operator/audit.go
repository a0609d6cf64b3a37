package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// readTimeout is how long a consumer retries, because a new leader needs a moment to learn its high watermark.
const readTimeout = 2 * time.Second

// checkDisks checks that the cluster has destroyed no last copy, and that no record of another cluster has reached a disk.
// It returns what the disks hold.
func (r *run) checkDisks() inventory {
	found := r.scanCluster()
	if r.plan.tiered && r.bucket.breach() != nil {
		r.violate("%v", r.bucket.breach())
	}
	gone := slices.DeleteFunc(r.ledger.owed(), func(c commit) bool {
		_, held := found[c.value]
		return held
	})
	if len(gone) > 0 {
		r.violate("the cluster has destroyed the last copy of %d committed records, first %v", len(gone), gone[0])
	}
	for v, c := range found {
		if v.isForeign() {
			r.violate("histories have mixed: %q is on %v", v, slices.Concat(c.inLog, c.setAside))
		}
	}
	return found
}

func (r *run) scanCluster() inventory {
	found := scan(slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.foreign.Load() })...)
	if r.plan.tiered {
		r.bucket.addTo(found)
	}
	return found
}

// changeDisks runs an action of the operator that takes no time, and that may destroy records or bring them back.
func (r *run) changeDisks(change func()) {
	before := r.checkDisks()
	change()
	owed := r.ledger.owed()
	r.ledger.disksChanged(before, r.scanCluster())
	gone := slices.DeleteFunc(owed, func(c commit) bool { return !r.ledger.destroyed[c.value] })
	if len(gone) > 0 {
		r.logger.Info("OPERATOR has destroyed last copies", "count", len(gone), "first", gone[0], "last", gone[len(gone)-1])
	}
}

// unreadable returns the records that a consumer cannot read at their acknowledged offsets, even with retries.
func (r *run) unreadable(records []commit) []commit {
	records = slices.Clone(records)
	for began := time.Now(); ; time.Sleep(readTimeout / 4) {
		read := r.consume()
		records = slices.DeleteFunc(records, func(c commit) bool {
			offset, ok := read[c.value]
			return ok && offset == c.offset
		})
		if len(records) == 0 || time.Since(began) >= readTimeout {
			return records
		}
	}
}

// health runs `gregor cluster health`. If the result is "healthy" both before and after a consumer has tried, the consumer
// must have read every committed record that a disk holds, except those that only follow a hole.
func (r *run) health() (*admin.Health, error) {
	h, err := r.requestHealth()
	if err != nil || !h.Healthy() {
		return h, err
	}
	missing := r.unreadable(r.ledger.owed())
	if len(missing) == 0 {
		return h, nil
	}
	h, err = r.requestHealth()
	if err != nil || !h.Healthy() {
		return h, err
	}
	for _, c := range r.unreadable(missing) {
		held := r.checkDisks()[c.value]
		if held.inTier && r.ledger.waived[c.value] { // the operator has chosen another history
			continue
		}
		if held.onlyAfterHoles() {
			continue
		}
		r.violate("the cluster is reported healthy, but %v is unreadable: it is in the logs of %v, and set aside on %v", c, held.inLog, held.setAside)
	}
	return h, nil
}

func (r *run) requestHealth() (h *admin.Health, _ error) {
	err := r.withAdmin(func(ctx context.Context, c *admin.Client) (err error) {
		h, err = c.Health(ctx)
		return err
	})
	r.logger.Info("HEALTH", "result", h, "err", err)
	return h, err
}

// audit checks a cluster that works again. Each committed record that a disk holds must be served. Only if the operator
// has made the cluster continue without the record, it may instead be set aside and reported.
func (r *run) audit() {
	r.awaitWrites(patience)
	synctest.Wait() // so that no acknowledgement arrives between the next two lines
	owed := r.ledger.owed()
	destroyed, missing := r.ledger.count()-len(owed), owed
	var outcomes map[string]int
	r.await("audit", patience, func() (err error) {
		missing = r.unreadable(missing)
		outcomes, err = r.accountFor(missing, r.checkDisks())
		return err
	})
	r.logger.Info("AUDIT", "unreadable", len(missing), "first", missing[:min(len(missing), 3)], "outcomes", outcomes)
	for outcome, count := range outcomes {
		r.result.Counts[outcome] += count
	}
	r.result.Lost = destroyed + len(missing)
	r.auditRegistry()
	clear(r.ledger.noBestLog)
	for _, c := range owed {
		r.ledger.waived[c.value] = slices.Contains(missing, c) // what is served must stay served
	}
}

// accountFor counts what has become of unreadable records. It returns an error for the first whose state is not permitted.
func (r *run) accountFor(missing []commit, found inventory) (outcomes map[string]int, _ error) {
	if len(missing) == 0 {
		return nil, nil
	}
	h, err := r.health()
	if err != nil {
		return nil, err
	}
	reported := func(n *node) bool {
		return slices.ContainsFunc(h.Problems, func(p admin.Problem) bool {
			return isSetAside(p) && strings.HasPrefix(p.Message, fmt.Sprintf("broker %d:", n.id))
		})
	}
	outcomes = map[string]int{}
	for _, c := range missing {
		switch held := found[c.value]; {
		case held.onlyAfterHoles():
			outcomes["records after a hole that are set aside"]++
		case !r.ledger.waived[c.value]:
			return nil, fmt.Errorf("the best log is not served: %v is in the logs of %v, and set aside on %v", c, held.inLog, held.setAside)
		case held.inTier:
			outcomes["records of an abandoned history that stay in the tier"]++
		case len(held.setAside) == 0:
			return nil, fmt.Errorf("%v is neither served nor set aside: it is in the logs of %v", c, held.inLog)
		case !slices.ContainsFunc(held.setAside, reported):
			return nil, fmt.Errorf("%v is set aside on %v, but the health check reports %v", c, held.setAside, h.Problems)
		default:
			outcomes["records that are set aside and reported"]++
		}
	}
	return outcomes, nil
}

func isLostRange(p admin.Problem) bool { return p.Code == problem.RecordsCorrupt }

func isSetAside(p admin.Problem) bool { return p.Kind == admin.SetAsideData }
