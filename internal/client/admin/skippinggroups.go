package admin

import (
	"cmp"
	"context"
	"slices"
)

// GroupsPastDeletedRecords returns, by topic, the sorted groups that would not read the records below the log start offset
// if those were undeleted. Their offsets do not show whether they have read or skipped them. If some groups are unknown, it
// returns the others together with an error.
func (c *Client) GroupsPastDeletedRecords(ctx context.Context) (map[string][]string, error) {
	groups, incomplete, err := c.SummarizeGroups(ctx, LagOptions{})
	byTopic := map[string][]string{}
	for _, g := range groups {
		for _, p := range g.Partitions {
			mayHaveDeleted := p.Start != 0
			isPast := p.Committed >= max(p.Start, 0)
			isRunning := g.State != "Empty" // a member may have moved on without a commit
			isListed := slices.Contains(byTopic[p.Topic], g.Group.Group)
			if mayHaveDeleted && (isPast || isRunning) && !isListed {
				byTopic[p.Topic] = append(byTopic[p.Topic], g.Group.Group)
			}
		}
	}
	return byTopic, cmp.Or(err, incomplete)
}
