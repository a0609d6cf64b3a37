package mirror

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
)

// tombstoneRetention returns the delete.retention.ms of a topic's configs.
func tombstoneRetention(configs map[string]string) time.Duration {
	ms, err := strconv.ParseInt(configs["delete.retention.ms"], 10, 64)
	if err != nil {
		return 24 * time.Hour // Kafka's default
	}
	if ms < 0 { // an earlier release has stored the source's value without translating it
		return source.Unlimited
	}
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// tombstonesKept returns the source's delete.retention.ms, as it was last copied.
func (t *topicView) tombstonesKept() time.Duration { return tombstoneRetention(t.state.Configs) }

// A retention is a topic's delete.retention.ms at the source, and when it was read.
type retention struct {
	kept time.Duration
	at   time.Time
}

// retentionFresh is how long a retention is used.
const retentionFresh = time.Second

// tombstonesKept implements replica.Source.TombstonesKept. It returns the lower of the current value and the one that was copied.
func (l *link) tombstonesKept(p *replica.Partition) (time.Duration, error) {
	name := p.ID().Topic
	found, _ := l.retentions.Load(name)
	r, _ := found.(retention)
	if time.Since(r.at) > retentionFresh {
		configs, err := l.cluster.Configs(l.ctx, []string{name})
		if err := cmp.Or(err, configs[name].Err); err != nil {
			return 0, fmt.Errorf("cannot read the source's delete.retention.ms: %w", err)
		}
		r = retention{tombstoneRetention(configs[name].Values), time.Now()}
		l.retentions.Store(name, r)
	}
	if t := l.view.Load().byName[name]; t != nil {
		return min(r.kept, t.tombstonesKept()), nil
	}
	return r.kept, nil
}
