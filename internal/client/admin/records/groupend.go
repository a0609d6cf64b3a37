package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A member of a group that has an end waits for all partitions, not only for its own. Its assignment can be empty during a
// rebalance, so stopping at the end of the assignment would report success with records unread.

// limitGroup sets the end of each partition, and finishes those in which the group is already there.
func (c *consumer) limitGroup(ctx context.Context, found logs) error {
	committed, err := await(ctx, c.session, "the offsets of group "+c.o.Group, c.committed)
	if err != nil {
		return err
	}
	for p, s := range c.o.spans(found) {
		if offset, ok := committed[p]; ok && offset >= 0 {
			s.start = max(offset, found[p].first) // the client resumes at the log start if the offset is deleted
		}
		c.ends[p] = s.end
		c.advance(p, s.start)
	}
	return nil
}

// followGroup advances the partitions that other members have read. After a failure the next call tries again.
func (c *consumer) followGroup(ctx context.Context) {
	committed, _ := within(ctx, c.checkLimit(), c.committed)
	for p := range c.ends {
		if committed[p] > c.next[p] {
			c.advance(p, committed[p])
			c.idleSince = time.Now()
		}
	}
}

// committed returns the committed offsets of the group, which need not exist yet.
func (c *consumer) committed(ctx context.Context) (map[topic.Partition]int64, error) {
	fetched, err := c.admin().FetchOffsets(ctx, c.o.Group)
	if err = cmp.Or(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("cannot read the offsets of group %s: %w", c.o.Group, err)
	}
	offsets := map[topic.Partition]int64{}
	fetched.Each(func(o kadm.OffsetResponse) { offsets[topic.Partition{Topic: o.Topic, Partition: o.Partition}] = o.At })
	return offsets, nil
}
